-- _record_deadline: records and returns the deadline of the attempt that a claim is starting, or
-- returns null if the job has no max_run_time.
--
-- Locks:  none. The caller has locked the job.
create or replace function _record_deadline(
  job_id bigint,
  old_token bigint,
  queue_limit interval,
  clock timestamptz
)
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- The row with token 0 has the job's own limit.
  duration constant interval := coalesce(
    (select r.max_run_time from run_limit r
      where r.job_id = _record_deadline.job_id and r.token = 0),
    queue_limit);
begin
  if duration is null then
    return null;
  end if;
  insert into run_limit (job_id, token, max_run_time, deadline, sweep_at)
  values (job_id, _next_token(old_token, pg_sequence_last_value('epoch')), duration,
    clock + duration, clock + interval '1 minute')
  on conflict do nothing;
  return clock + duration;
end
$$;
