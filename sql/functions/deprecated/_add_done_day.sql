-- _add_done_day: does nothing.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Calls that began under release 0001 may still use this. Release 0003 drops it.
create or replace function _add_done_day(instant timestamptz)
returns void
language sql
volatile
set search_path from current
as $$
$$;

comment on function _add_done_day is
  'Does nothing. Private.';
