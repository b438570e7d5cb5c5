-- _time_to_resume: returns the resume_at of a job that is being suspended, held or parked on a
-- prerequisite. The caller sets its run_at to infinity.
--
-- Notes:  resume_at can store either a due time or a position in a group. A job that is not yet due
--         keeps its time, so that it cannot start early. Any other job keeps its position.
--         A group parks only due jobs (_park_group_jobs), so it does not need this function.
create or replace function _time_to_resume(j job, clock timestamptz)
returns timestamptz
language sql
stable
return case when j.run_at > clock and j.run_at < 'infinity' and j.resume_at is not null
  then _own_run_at(j) else _group_position(j) end;
