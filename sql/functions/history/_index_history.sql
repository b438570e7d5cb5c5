-- _index_history: builds the index of irregular jobs on each small history partition that lacks it.
--
-- Locks:  those partitions, in SHARE mode, until the transaction ends. A partition that cannot be
--         locked within 20 ms is left for the next call.
-- Raises: nothing.
-- Notes:  A build blocks the acks that write to the partition, so the upgrade of an installation
--         with queues leaves it to sweeps. A large partition must first be emptied.
create or replace function _index_history()
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  max_bytes constant bigint := 1024::bigint * 1024;
  missing record;
begin
  for missing in select * from _history_partitions() p where not p.has_index loop
    begin
      if pg_relation_size(missing.part) <= max_bytes then
        execute 'create index ' || missing.index_definition;
      end if;
    exception when others then
      -- An event trigger may forbid DDL, for example. Searches do not need the index.
      raise debug 'cannot index %: %', missing.part, sqlerrm;
    end;
  end loop;
exception when lock_not_available then
  null;  -- Another transaction is truncating a partition.
end
$$;
