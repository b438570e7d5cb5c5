-- _empty_legacy_tables: returns the history tables of release 0001 that can be dropped.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _empty_legacy_tables()
returns setof regclass
language sql
volatile
set search_path from current
as $$
  select i.inhrelid::regclass
  from pg_inherits i
  where i.inhparent = 'done_job_legacy'::regclass
    and pg_relation_size(i.inhrelid) = 0
    and not _is_subscriber()
$$;
