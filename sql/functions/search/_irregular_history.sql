-- _irregular_history: returns the ids of up to n jobs in history. If there are fewer, they include
-- all irregular jobs of these queues that were enqueued since a time; see _history_indexes.
--
-- Notes:  A partition without the index contributes all its jobs.
create or replace function _irregular_history(queue_ids bigint[], since timestamptz, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set enable_incremental_sort = off
set jit = off
as $$
declare
  -- The order allows only the index of irregular jobs, whatever the statistics.
  with_index constant text := $sql$
    select array(
      select d.id from %s d
      where d.queue_id = any ($1) and d.enqueued_at >= $2
        and (d.outcome = 'cancelled' or d.done_at < d.enqueued_at)
      order by d.queue_id, d.enqueued_at
      limit $3)$sql$;
  -- A condition would make the scan read more than n jobs.
  without_index constant text := 'select array(select d.id from %s d order by d.id limit $3)';
  partition record;
  ids bigint[] := '{}'::bigint[];
  more bigint[];
begin
  for partition in select * from _history_indexes() p where pg_relation_size(p.part) > 0 loop
    execute format(
      case when partition.is_valid then with_index else without_index end, partition.part)
    into more using queue_ids, since, n - cardinality(ids);
    ids := ids || more;
    exit when cardinality(ids) = n;
  end loop;
  return ids;
end
$$;
