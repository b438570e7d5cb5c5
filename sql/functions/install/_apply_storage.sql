-- _apply_storage: makes each table and sequence logged or unlogged, as _storage_classes requires.
--
-- Locks:  ACCESS EXCLUSIVE on each relation that changes, until the transaction ends.
-- Notes:  Sequences come last, because ALTER TABLE also changes those of identity columns.
--         PostgreSQL rewrites such a sequence with its count of values that need no WAL record
--         (log_cnt), but the new WAL record does not cover them. A crash would reissue up to 32
--         values. Setting any option of the sequence clears the count.
create or replace function _apply_storage(unlogged_jobs boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  old_files constant oid[] := array(
    select pg_relation_filenode(s.relation) from _storage_classes(unlogged_jobs) s);
  kind "char";
  statement text;
begin
  foreach kind in array '{r,S}'::"char"[] loop
    foreach statement in array array(
      select format('alter %s %s set %s', case kind when 'r' then 'table' else 'sequence' end,
        s.relation, case when s.unlogged then 'unlogged' else 'logged' end)
      from _storage_classes(unlogged_jobs) s
      join pg_class c on c.oid = s.relation
      where c.relkind = kind and (c.relpersistence = 'u') <> s.unlogged)
    loop
      execute statement;
    end loop;
  end loop;
  foreach statement in array array(
    select format('alter sequence %s no cycle', s.relation)
    from _storage_classes(unlogged_jobs) s
    join pg_class c on c.oid = s.relation
    where c.relkind = 'S' and not s.unlogged and c.relfilenode <> all (old_files))
  loop
    execute statement;
  end loop;
end
$$;
