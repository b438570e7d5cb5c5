-- _registered_lanes: returns the ids of the lanes for which this transaction is a producer,
-- separated by commas. It returns null until the session first registers.
create or replace function _registered_lanes()
returns text
language sql
stable
return current_setting(_setting_name('lanes'), true);
