-- _group_position: returns the time that orders a job within its group. The id breaks ties.
--
-- Notes:  A job keeps its position when it is parked, unparked, retried or released. Those change
--         run_at, and save the position in resume_at. The index job_line has the same expression.
--         The value is also compared with the clock and the queue's tail, so it must be a time.
--         _next_in_groups gives slots to the jobs that have started before it applies this order.
create or replace function _group_position(j job)
returns timestamptz
language sql
immutable
return coalesce(j.resume_at, j.run_at);
