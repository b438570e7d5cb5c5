-- _index_history: builds the index of irregular jobs on a history partition that lacks it.
--
-- Locks:  the partition, in SHARE mode, until the transaction ends.
-- Raises: nothing. A failed build leaves the partition as it is.
-- Notes:  The lock blocks acks, so call it only for a partition to which no ack can write now.
create or replace function _index_history(part regclass)
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  definition text;
begin
  select p.index_definition into definition
  from _history_partitions() p
  where p.part = _index_history.part and not p.has_index;
  if found then
    execute 'create index ' || definition;
  end if;
exception when others then
  -- An event trigger may forbid DDL, for example. Searches do not need the index.
  raise debug 'cannot index %: %', part, sqlerrm;
end
$$;
