-- _last_attempt_error: returns the error of a job's last failed attempt, or null.
--
-- Notes:  _apply_on_dead overwrites last_error. When the job continues, it gets this value back,
--         because the failure of a prerequisite would otherwise be listed as a failed attempt.
create or replace function _last_attempt_error(job_id bigint)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select e.error from job_error e
    where e.job_id = _last_attempt_error.job_id
    order by e.number desc
    limit 1);
end
$$;
