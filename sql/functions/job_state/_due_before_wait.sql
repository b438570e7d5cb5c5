-- _due_before_wait: returns the run time that a job would have if its handler were not waiting.
--
-- Notes:  A handler that sleeps or waits for a signal releases its job with a future run time: the
--         wait's deadline, or 100 years ahead if it has none. If `due`, the job's run time, was set
--         in this way, the result is the time at which the wait began. Otherwise it is `due`.
--         Callers use the result when they store a dead or cancelled job, or compute an expiry.
--         With `due` itself, a restored job or an expiry could lie 100 years ahead.
--         A restored job does not lose its wait, because its handler runs and waits again.
create or replace function _due_before_wait(job_id bigint, due timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return coalesce(
    (select max(w.created_at) from _open_waits(job_id) w
      where _is_due_by_wait(due, w.created_at, w.deadline)),
    due);
end
$$;
