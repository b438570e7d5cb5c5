-- _copy_errors: gives a new job the error history of the job that it replaces.
--
-- Locks:  none. Moving the rows instead could wait for _sweep_errors.
-- Raises: nothing, even if the id sequence was set back to a job whose errors are still stored.
create or replace function _copy_errors(old_id bigint, new_id bigint)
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
  insert into job_error (
    job_id, number, failed_job_id, failed_at, sweep_at, attempt, worker, error, details)
  select new_id, e.number, e.failed_job_id, e.failed_at,
    -- The check of a job that has just been redriven may still be postponed forever.
    case when e.number = 1 then least(e.sweep_at, _now() + interval '24 hours') end,
    e.attempt, e.worker, e.error, e.details
  from job_error e
  where e.job_id = old_id
  on conflict do nothing;
end
$$;
