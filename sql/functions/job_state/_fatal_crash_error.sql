-- _fatal_crash_error: returns the error of a job that reaches max_crashes if its current attempt
-- is a crash, and otherwise null.
create or replace function _fatal_crash_error(job_id bigint)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- The row of crash_count does not yet count this attempt.
  crashes constant integer := (
    select c.crashes + 1
    from crash_count c
    where c.job_id = _fatal_crash_error.job_id and exists (
      select from job j where j.id = c.job_id and _crash_count_applies(j, c.token, c.attempt)
      offset 0));
begin
  if crashes is not null and crashes >= _crash_limit(job_id) then
    return format('max_crashes reached: the job crashed %s times in a row', crashes);
  end if;
  return null;
end
$$;
