-- _debounce_run_at: when a job runs that each call puts off: once it has been quiet for so long, or at
-- the deadline.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  place is the run time that it had, null if it is new or changes its lane. Once the
--         deadline has passed it keeps that, if it was due: calls that go on do not move it to the
--         end of a backlog again and again.
create or replace function _debounce_run_at(
  clock timestamptz,
  quiet interval,
  deadline timestamptz,
  place timestamptz
)
returns timestamptz
language sql
immutable
return case when least(clock + quiet, deadline) > clock then least(clock + quiet, deadline)
  else least(clock, place) end;

comment on function _debounce_run_at is 'Run time of a debounced job. Private.';
