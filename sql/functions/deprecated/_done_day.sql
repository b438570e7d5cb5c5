-- _done_day: returns the name that release 0001 gave to the history table of a day.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Calls that began under release 0001 may still use this. Release 0003 drops it.
create or replace function _done_day(instant timestamptz)
returns text
language sql
stable
return 'done_job_' || to_char(instant at time zone 'UTC', 'YYYYMMDD');

comment on function _done_day is
  'Returns the name that release 0001 gave to the history table of a day. Private.';
