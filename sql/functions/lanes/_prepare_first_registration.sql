-- _prepare_first_registration: checks for a failover in a session that has never registered as a
-- producer, and returns an empty list of lanes in the form of _registered_lanes.
--
-- Locks:  as _handle_failover.
-- Notes:  _registered_lanes is not null after the first registration, even if that is rolled back.
--         The check need not be repeated then, because a rollback does not undo a new epoch.
create or replace function _prepare_first_registration()
returns text
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _handle_failover();
  return '';
end
$$;
