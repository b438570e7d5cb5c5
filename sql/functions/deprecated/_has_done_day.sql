-- _has_done_day: returns true, because done_job has a partition for every instant.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Calls that began under release 0001 may still use this. Release 0003 drops it.
create or replace function _has_done_day(instant timestamptz)
returns boolean
language sql
stable
return true;

comment on function _has_done_day is
  'Returns true, because done_job has a partition for every instant. Private.';
