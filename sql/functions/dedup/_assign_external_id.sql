-- _assign_external_id: records the job of an external id that the caller has reserved.
--
-- Locks:  the id's row, which the caller already holds.
create or replace function _assign_external_id(queue_id bigint, external_id text, job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  update job_external_id x
  set job_id = job_id, sweep_at = _now() + interval '1 minute'
  where x.external_id = external_id collate "C" and x.queue_id = queue_id;
end
$$;
