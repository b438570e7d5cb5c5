-- _with_postponed_side_rows: returns those of the jobs that have a side row whose next check
-- _next_side_row_check may have chosen.
--
-- Notes:  A row that is due counts too, because a concurrent sweep may be postponing it.
create or replace function _with_postponed_side_rows(ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select s.job_id from attempt_start s where s.job_id = any (ids)
    union
    select e.job_id from job_error e where e.job_id = any (ids)
    union
    select s.job_id from job_step s where s.job_id = any (ids)
    union
    select f.job_id from step_failure f where f.job_id = any (ids)
    union
    select s.job_id from retry_state s where s.job_id = any (ids)
    union
    -- _sweep_discarded_jobs sets the time to -infinity.
    select x.job_id from job_external_id x where x.job_id = any (ids) and isfinite(x.sweep_at));
end
$$;
