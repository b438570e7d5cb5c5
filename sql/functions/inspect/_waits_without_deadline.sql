-- _waits_without_deadline: returns whether a job has its run time from a wait without a deadline.
--
-- Notes:  As a subquery, this rare test would be set up in each execution of its caller.
create or replace function _waits_without_deadline(job_id bigint, run_at timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from _open_waits(job_id) w
    where w.deadline is null and _is_due_by_wait(run_at, w.created_at, null));
end
$$;
