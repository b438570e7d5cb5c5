-- _broken_indexes: returns the indexes that are missing or invalid, for doctor and pgq migrate.
--
-- Notes:  An interrupted REINDEX CONCURRENTLY leaves an invalid copy, which has kind `leftover`.
--         A running one has a lock on its copy, and dropping that would deadlock with it.
--         An index of kind `history` can be missing after a successful upgrade, which does not
--         build it; see _index_unused_history.
create or replace function _broken_indexes()
returns table (index_name text, table_name text, kind text, definition text, present boolean)
language sql
stable
set search_path from current
set jit = off
as $$
  select case when p.relname is null then e.index_name else p.relname || '_pkey' end,
    coalesce(p.relname, e.table_name), e.kind, e.definition, x.indisvalid is not null
  from _expected_indexes() e
  left join lateral (
    select h.inhrelid, (select c.relname::text from pg_class c where c.oid = h.inhrelid) as relname
    from pg_inherits h
    where e.kind = 'primary' and h.inhparent = to_regclass(e.table_name)
    offset 0
  ) p on true
  left join lateral (
    select i.indisvalid from pg_index i
    where i.indrelid = coalesce(p.inhrelid, to_regclass(e.table_name))
      and case e.kind when 'primary' then i.indisprimary
        else i.indexrelid = to_regclass(e.index_name) end
    offset 0
  ) x on true
  where x.indisvalid is not true
  union all
  select h.index_name, h.table_name, 'history', h.definition, h.is_valid is not null
  from _history_indexes() h
  where h.is_valid is not true
  union all
  select c.relname::text, i.indrelid::regclass::text, 'leftover', null, true
  from pg_class c
  cross join lateral (select * from pg_index y where y.indexrelid = c.oid offset 0) i
  where c.relnamespace = to_regnamespace(quote_ident(current_schema()))
    and c.relname ~ '_cc(new|old)[0-9]*$'
    and not i.indisvalid
    and coalesce(pg_partition_root(i.indrelid), i.indrelid) in (
      select coalesce(pg_partition_root(t.id), t.id)
      from _expected_indexes() e, to_regclass(e.table_name) t (id))
    and not exists (
      select from pg_locks l
      where l.relation = c.oid and l.mode = 'ShareUpdateExclusiveLock'
        and l.database = (select d.oid from pg_database d where d.datname = current_database())
      offset 0)
$$;
