-- _is_due_by_wait: returns whether `due` is the run time that a wait chooses.
--
-- Notes:  A job keeps its wait when it is rescheduled, or fails in an attempt that began early, so
--         only the run time shows the cause. _release_to_wait sets it just after the deadline, or
--         100 years ahead.
create or replace function _is_due_by_wait(
  due timestamptz,
  began timestamptz,
  deadline timestamptz
)
returns boolean
language sql
stable
return case when deadline is null then due > began + interval '99 years'
  else due between deadline - interval '1 second' and deadline + interval '1 second' end;
