-- timeline: the WAL timeline (_wal_timeline) on which the queues were last used. If the server is
-- on another one, there was a failover, a recovery or a pg_upgrade, and _handle_failover raises the
-- epoch.
--
-- It is a sequence because every session sees a new value at once, without waiting for a commit.
create sequence timeline minvalue 0;

comment on sequence timeline is
  'The WAL timeline on which the queues were last used. Written by _handle_failover.';
