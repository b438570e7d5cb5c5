-- _notify_waiters: returns the number of sessions, in all databases, that wait for the lock of
-- NOTIFY.
--
-- Notes:  A transaction that has notified locks "database 0" until its commit is durable.
create or replace function _notify_waiters()
returns integer
language plpgsql
volatile
set search_path from current
as $$
begin
  return (
    select count(*)::integer from pg_catalog.pg_locks l
    where l.locktype = 'object'
      and l.classid = 'pg_catalog.pg_database'::regclass
      and l.objid = 0
      and not l.granted);
exception when insufficient_privilege then
  -- An administrator has revoked the access to pg_locks.
  return 0;
end
$$;
