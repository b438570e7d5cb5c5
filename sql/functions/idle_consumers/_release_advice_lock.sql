-- _release_advice_lock: releases the lock that the session keeps for wait_advice, if any. Returns
-- false if it cannot find out which one that is.
--
-- Notes:  A session setting cannot name the lock, because a rollback undoes the setting but neither
--         takes nor releases a session's lock.
create or replace function _release_advice_lock()
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  upper_half constant oid := ((_advice_lock_key('', 0) >> 32) & 4294967295)::oid;
  own_pid constant integer := pg_backend_pid();
begin
  perform pg_advisory_unlock((l.classid::bigint << 32) | l.objid::bigint)
  from pg_catalog.pg_locks l
  where l.pid = own_pid
    and l.locktype = 'advisory'
    and l.classid = upper_half
    and l.objsubid = 1  -- a bigint key
    and l.mode = 'ExclusiveLock';
  return true;
exception when insufficient_privilege then
  -- An administrator has revoked the access to pg_locks.
  return false;
end
$$;
