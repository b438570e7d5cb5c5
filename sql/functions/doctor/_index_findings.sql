-- _index_findings: returns doctor's findings about missing, invalid and bloated indexes.
create or replace function _index_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  -- 1. Missing and invalid indexes. Only a unique index affects correctness. An upgrade can leave
  -- all partitions of history without their index, so those share one finding.
  return query
  select case when b.kind in ('primary', 'unique') then 'error' else 'warning' end,
    case when b.present then 'index invalid' else 'index missing' end,
    n.subject, n.detail,
    'Use pgq migrate, or as the owner of the schema, one statement at a time, run: '
      -- Calls queue behind a statement that waits for a table lock, so it gets a timeout.
      || string_agg(format(case when s.blocks
          then 'begin; set local statement_timeout = 800; %s; commit;' else '%s;' end,
        s.statement), ' ' order by b.index_name, s.ordinality)
  from _broken_indexes() b
  cross join lateral (
    select case b.kind when 'history' then 'indexes of history'
        else format('index "%s"', b.index_name) end,
      format(case b.kind
          when 'history' then 'searches for cancelled or recent jobs read more of the history'
          when 'plain' then 'calls that need it read more of table %s'
          when 'leftover' then 'a REINDEX on table %s was interrupted'
          else 'calls can fail or store duplicates in table %s'
        end, b.table_name)
  ) n (subject, detail)
  left join lateral _index_repair(b.index_name, b.table_name, b.kind, b.definition)
    with ordinality s on true
  group by 1, 2, n.subject, n.detail
  order by n.subject;

  -- 2. Bloated indexes. The sizes come from statistics, so no index is read. A busy queue refills a
  -- small index between vacuums, so only one of at least 100 MB is a warning.
  return query
  select case when c.bytes >= 100 * 2 ^ 20 then 'warning' else 'info' end,
    'index bloated', format('index "%s"', c.relname),
    format('%s for about %s rows', pg_size_pretty(c.bytes), t.tuples),
    format('As the owner of the schema, run: reindex index concurrently %I.%I;',
      current_schema(), c.relname)
  from (
    select r.oid, r.relname, r.relpages * current_setting('block_size')::bigint as bytes
    from pg_class r
    where r.relnamespace = to_regnamespace(quote_ident(current_schema())) and r.relkind = 'i'
    offset 0
  ) c
  cross join lateral (
    select r.oid, r.relname, greatest(r.reltuples::bigint,
      pg_stat_get_live_tuples(r.oid) + pg_stat_get_dead_tuples(r.oid)) as tuples
    from pg_class r
    where r.oid = (select i.indrelid from pg_index i where i.indexrelid = c.oid and i.indisvalid)
    offset 0
  ) t
  where c.bytes >= 10 * 2 ^ 20
    -- An application can have its own tables in the schema.
    and t.oid in (select r.id from _schema_relations() r where r.is_own)
    -- An index is bloated at five times its expected size. Each row of the table, live or dead, is
    -- expected to take 64 bytes plus its text keys. A key without statistics counts as 1,000 bytes.
    and c.bytes > 5 * t.tuples * (64 + (
      select coalesce(sum(coalesce((
        select max(s.avg_width) from pg_stats s
        where s.schemaname = current_schema() and s.tablename = t.relname and s.attname = a.attname
      ), 1000)), 0)
      from pg_attribute a
      where a.attrelid = c.oid and a.atttypid = 'text'::regtype))
  order by c.relname;
end
$$;
