-- _storage_findings: returns the findings of doctor about unlogged tables and the range of job ids.
create or replace function _storage_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
volatile
set search_path from current
as $$
  select 'info', 'unlogged storage', format('schema "%s"', current_schema()),
    'a server crash or a failover deletes all jobs',
    format('A change blocks all calls while it rewrites the tables. If the jobs must survive, run: '
      'select %I.set_storage(''logged'');', current_schema())
  where _is_unlogged()
  union all
  select 'error', 'mixed storage', format('schema "%s"', current_schema()),
    'these relations have the wrong storage: ' || string_agg(c.relname, ', ' order by c.relname),
    -- After a change by hand, _is_unlogged may not be what the owner wants. Logged loses no job.
    format('A crash would leave the tables inconsistent. The repair blocks all calls while it '
      'rewrites tables. Pass ''unlogged'' instead only if a crash may delete all jobs. As the '
      'owner of the schema, run: select %I.set_storage(''logged'');', current_schema())
  from _storage_classes(_is_unlogged()) s
  cross join lateral (select * from pg_class r where r.oid = s.relation offset 0) c
  where (c.relpersistence = 'u') <> s.unlogged
  having count(*) > 0
  union all
  select 'warning', 'few job ids left', format('shard %s', shard_number()),
    format('%s ids are left', s.seqmax - i.last_value),
    'Move the queues to an installation with an unused shard number.'
  from pg_sequence s, job_id_seq i
  where s.seqrelid = 'job_id_seq'::regclass and s.seqmax - i.last_value < (s.seqmax - s.seqmin) / 10
$$;
