-- _index_repair: returns the statements that repair a row of _broken_indexes, in order.
--
-- Notes:  A statement with `blocks` changes only the catalog, but calls queue behind its request
--         for a table lock. The others cannot run in a transaction block. A partitioned index
--         cannot be built concurrently, but it adopts the indexes of its partitions.
create or replace function _index_repair(
  index_name text, table_name text, kind text, definition text
)
returns table (statement text, blocks boolean)
language plpgsql
stable
set search_path from current
set jit = off
as $$
declare
  qualified_index constant text := format('%I.%I', current_schema(), index_name);
  qualified_table constant text := format('%I.%I', current_schema(), table_name);
  partitioned boolean;
  leaf record;
begin
  if kind = 'leftover' then
    return query select 'drop index concurrently if exists ' || qualified_index, false;
    return;
  end if;
  select c.relkind = 'p' into partitioned
  from pg_class c where c.oid = to_regclass(qualified_table);
  if partitioned and to_regclass(qualified_index) is not null then
    return query select 'drop index ' || qualified_index, true;
  end if;
  for leaf in
    select n.table_name, n.index_name, (
      select i.indisvalid from pg_index i
      where i.indexrelid = to_regclass(format('%I.%I', current_schema(), n.index_name))
        -- The indexes that are attached to a partitioned index are dropped with it.
        and not (select c.relispartition from pg_class c where c.oid = i.indexrelid)) as valid
    from (
      select table_name, index_name where partitioned is not true
      union all
      select p.name, p.name || '_' || index_name
      from pg_partition_tree(to_regclass(qualified_table)) t
      cross join lateral (
        select c.relname::text as name from pg_class c where c.oid = t.relid offset 0
      ) p
      -- The first condition keeps pg_partition_tree from locking any other table.
      where partitioned and t.isleaf
    ) n (table_name, index_name)
    order by 1
  loop
    if leaf.valid is null then
      return query select format('create %sindex concurrently %I on %I.%I %s',
        case when kind in ('primary', 'unique') then 'unique ' end, leaf.index_name,
        current_schema(), leaf.table_name, definition), false;
    elsif not leaf.valid then
      return query
      select format('reindex index concurrently %I.%I', current_schema(), leaf.index_name), false;
    end if;
  end loop;
  if partitioned then
    return query
    select format('create index %I on %s %s', index_name, qualified_table, definition), true;
  elsif kind = 'primary' then
    return query
    select format('alter table %s add primary key using index %I', qualified_table, index_name),
      true;
  end if;
end
$$;
