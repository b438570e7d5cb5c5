-- _make_days: does nothing.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Calls that began under release 0001 may still use this. Release 0003 drops it.
create or replace function _make_days(queue_id bigint default null)
returns void
language sql
volatile
set search_path from current
as $$
$$;

comment on function _make_days is
  'Does nothing. Private.';
