-- _max_crashes_error: returns the error of a job whose expired lease reaches the max_crashes of its
-- queue, and otherwise null.
create or replace function _max_crashes_error(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  error constant text := _fatal_crash_error(job_id);
begin
  if error is null then
    return null;
  end if;
  -- A lease is no crash if it ended at max_run_time, which has another error, or if its consumer
  -- has exempted it.
  return (
    select error from job j
    where j.id = job_id and _expiry_errors(array[job_id]) = array[_expiry_error()]
      and not _is_stop_announced(j.id, j.token));
end
$$;
