-- _history_indexes: returns the index of irregular jobs that each leaf partition of done_job should
-- have. `is_valid` is null if the index does not exist.
--
-- Locks:  none. pg_partition_tree would lock the partitions, and so wait for a sweep's truncation.
-- Notes:  A job is irregular if it was cancelled, or ended before its enqueue time because a clock
--         was set back. An ack therefore adds no entry. _irregular_history repeats the predicate.
create or replace function _history_indexes()
returns table (part regclass, table_name text, index_name text, definition text, is_valid boolean)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select h.inhrelid::regclass, leaf.table_name, leaf.index_name,
    '(queue_id, enqueued_at) where outcome = ''cancelled'' or done_at < enqueued_at',
    (select i.indisvalid from pg_index i
      where i.indexrelid = to_regclass(quote_ident(leaf.index_name)) and i.indrelid = h.inhrelid)
  from pg_inherits h
  cross join lateral (
    select c.relname::text, c.relname::text || '_irregular' from pg_class c
    where c.oid = h.inhrelid and c.relkind = 'r'
    offset 0
  ) leaf (table_name, index_name)
  where h.inhparent in ('done_job'::regclass, 'done_job_expiring'::regclass);
end
$$;
