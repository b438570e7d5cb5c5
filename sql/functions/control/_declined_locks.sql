-- _declined_locks: returns how many calls _try_lock_jobs has declined in this transaction.
create or replace function _declined_locks()
returns integer
language sql
stable
return coalesce(nullif(current_setting(_setting_name('declined_locks'), true), '')::integer, 0);
