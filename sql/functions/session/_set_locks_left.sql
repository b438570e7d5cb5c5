-- _set_locks_left: sets _locks_left. Null removes the limit.
create or replace function _set_locks_left(n integer)
returns text
language sql
volatile
return set_config(_setting_name('locks_left'), coalesce(n::text, ''), true);
