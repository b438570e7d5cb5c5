-- _lock_is_free: returns whether no other session holds an advisory lock.
--
-- Locks:  tries the lock exclusively and releases it at once.
create or replace function _lock_is_free(key bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock(key) and pg_advisory_unlock(key);
