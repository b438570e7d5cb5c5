-- _set_deferred_link_flags: sets the result of _pending_link_flags for this transaction.
create or replace function _set_deferred_link_flags(ids bigint[])
returns text
language sql
volatile
return set_config(_setting_name('links'), array_to_string(ids, ','), true);
