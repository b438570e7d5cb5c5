-- _set_registered_lanes: sets what _registered_lanes returns.
--
-- Notes:  The setting is local to the transaction, so a rollback to a savepoint undoes it together
--         with the producer's locks.
create or replace function _set_registered_lanes(lane_ids text)
returns text
language sql
volatile
return set_config(_setting_name('lanes'), lane_ids, true);
