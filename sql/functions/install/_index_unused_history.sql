-- _index_unused_history: builds the missing indexes of history, if the installation has no queue.
--
-- Locks:  the partitions that lack their index, in SHARE mode, until the transaction ends.
-- Notes:  That lock would block the acks of a queue, and a migration cannot build an index
--         concurrently. doctor reports the missing indexes, and pgq migrate builds them.
create or replace function _index_unused_history()
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  missing record;
begin
  if exists (select from queue) then
    return;
  end if;
  for missing in select * from _history_indexes() h where h.is_valid is null loop
    execute format(
      'create index %I on %s %s', missing.index_name, missing.part, missing.definition);
  end loop;
exception when lock_not_available then
  -- A vacuum or a sweep must not fail the migration, because searches do not need the indexes.
  null;
end
$$;
