-- _set_deferred_maintenance: sets what _defers_maintenance returns.
create or replace function _set_deferred_maintenance(defers boolean)
returns text
language sql
volatile
return set_config(_setting_name('deferred'), defers::text, true);
