-- _failure_hook: returns the option on_failure of a job, or null. `redrives` is the job's column.
--
-- Notes:  The function is strict, so it is not called for a job without the flag of _has_side_rows.
create or replace function _failure_hook(job_id bigint, redrives integer)
returns jsonb
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select h.on_failure from failure_hook h
    where h.job_id = _failure_hook.job_id and redrives is not null);
end
$$;
