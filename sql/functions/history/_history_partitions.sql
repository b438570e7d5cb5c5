-- _history_partitions: returns the leaf partitions of done_job, each with its index of
-- irregular jobs: whether it has a valid one, and the text that follows CREATE INDEX to build it.
--
-- Locks:  the partitions, in ACCESS SHARE mode.
-- Raises: nothing.
-- Notes:  A job is irregular if it was cancelled, or ended before its enqueue time because a clock
--         was set back. An ack therefore adds no entry. _irregular_history repeats the predicate.
--         The manual's upgrade steps use this function and its columns.
create or replace function _history_partitions()
returns table (part regclass, has_index boolean, index_definition text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select p.relid,
    exists (
      select from pg_index i
      where i.indexrelid = to_regclass(quote_ident(n.index_name))
        and i.indrelid = p.relid and i.indisvalid
      offset 0),
    format(
      '%I on %I.%I (queue_id, enqueued_at) where outcome = ''cancelled'' or done_at < enqueued_at',
      n.index_name, current_schema(), n.table_name)
  from pg_partition_tree('done_job') p
  cross join lateral (
    select c.relname::text, c.relname::text || '_irregular' from pg_class c
    where c.oid = p.relid
    offset 0
  ) n (table_name, index_name)
  where p.isleaf;
end
$$;
