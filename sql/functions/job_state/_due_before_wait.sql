-- _due_before_wait: returns `due`, or the start of the wait that chose it as the job's run time.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Call it where a run time outlasts the job's wait or is the base of another time, as in
--         the history or an expiry. A job that runs again calls its wait, which restores the time.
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
