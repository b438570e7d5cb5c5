-- _own_keep_dead: returns the keep_dead of a job, or null if that of its queue applies. `redrives`
-- is the job's column.
--
-- Notes:  The function is strict, so it is not called for a job without the flag of _has_side_rows.
create or replace function _own_keep_dead(job_id bigint, redrives integer)
returns interval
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
    select r.keep_dead from job_retention r
    where r.job_id = _own_keep_dead.job_id and redrives is not null);
end
$$;
