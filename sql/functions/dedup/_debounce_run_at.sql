-- _debounce_run_at: returns the end of the quiet period or the deadline, whichever is earlier.
--
-- Notes:  old_run_at is null if the job is new or changes lanes. After the deadline a due job keeps
--         old_run_at, so that further calls do not keep moving it to the end of a backlog.
create or replace function _debounce_run_at(
  clock timestamptz,
  quiet interval,
  deadline timestamptz,
  old_run_at timestamptz
)
returns timestamptz
language sql
immutable
return case when least(clock + quiet, deadline) > clock then least(clock + quiet, deadline)
  else least(clock, old_run_at) end;
