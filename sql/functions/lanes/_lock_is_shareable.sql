-- _lock_is_shareable: returns whether no other session holds or awaits an advisory lock in
-- exclusive mode.
--
-- Locks:  tries the lock in shared mode and releases it at once.
create or replace function _lock_is_shareable(key bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock_shared(key) and pg_advisory_unlock_shared(key);
