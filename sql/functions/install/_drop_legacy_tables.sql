-- _drop_legacy_tables: drops the children of done_job_legacy, after _move_legacy_history.
--
-- Locks:  done_job_legacy and its children, exclusively, if it has any. If they stay in use for
--         100 ms, they are left for repair or the next migration.
-- Raises: nothing.
-- Notes:  Retired in release 0013.
--         Readers of history wait for the lock, so this is the last step of a migration.
create or replace function _drop_legacy_tables()
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '100 ms'
as $$
declare
  -- Above READ COMMITTED, the move can have missed rows. In an upgrade from 0012, calls are running
  -- whose snapshots have the deleted rows and not their copies.
  rows_are_unused constant boolean := _is_read_committed()
    and current_setting('pgq_install.committed', true) is distinct from '0012';
  part regclass;
begin
  for part in
    select i.inhrelid::regclass from pg_inherits i
    where i.inhparent = 'done_job_legacy'::regclass
      and not _is_subscriber()
      and (rows_are_unused or pg_relation_size(i.inhrelid) = 0)
  loop
    -- Readers lock the parent first, so none can then be waiting for a child.
    lock table only done_job_legacy in access exclusive mode;
    begin
      execute format('drop table %s', part);
    exception when dependent_objects_still_exist then
      null;
    end;
  end loop;
exception when lock_not_available or deadlock_detected then
  null;
end
$$;
