-- _epoch_lock_key: returns the key of the advisory lock that protects a change of the epoch.
create or replace function _epoch_lock_key()
returns bigint
language sql
stable
return 'timeline'::regclass::bigint << 31;
