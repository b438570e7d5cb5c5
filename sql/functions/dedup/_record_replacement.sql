-- _record_replacement: records that a trigger has just replaced a job; see table replacement.
--
-- Notes:  Records nothing in a replica session, where the trigger of that table does not fire.
create or replace function _record_replacement(job_id bigint, calls bigint, timing text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into replacement (queue_id, key, calls, job_id, job_row, timing)
  select _queue_of(j.lane_id), j.dedup_key, calls, j.id, j.ctid::text, timing
  from job j
  where j.id = job_id and current_setting('session_replication_role') <> 'replica';
end
$$;
