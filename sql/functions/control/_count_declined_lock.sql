-- _count_declined_lock: adds one to _declined_locks.
create or replace function _count_declined_lock()
returns text
language sql
volatile
return set_config(_setting_name('declined_locks'), (_declined_locks() + 1)::text, true);
