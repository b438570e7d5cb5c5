-- _check_import: checks that the records of an import are complete and consistent with each other.
--
-- Raises: 22023.
create or replace function _check_import()
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  records constant bigint := (select count(*) - 2 from import_line);
  problem record;
begin
  with versions as materialized (
    select l.line, l.fields ->> 'queue' as name, q.id, q.version, q.current, q.dead_letter_queue_id
    from import_line l, jsonb_populate_record(null::queue, l.fields) q
    where l.type = 'queue'
  ), steps as materialized (
    select l.line, s.job_id, s.depth, s.is_signal, s.name, s.signal, s.outcome
    from import_line l, jsonb_populate_record(null::job_step, l.fields - 'value') s
    where l.type = 'step'
  )
  select l.line, format('the export should have %s records but has %s',
    left(l.fields ->> 'records', 20), records) as message
  into problem
  from import_line l
  where l.type = 'end' and l.fields -> 'records' <> to_jsonb(records)
  union all
  select max(l.line), format('the record repeats line %s', min(l.line))
  from import_line l
  where l.id is not null
  group by l.id
  having count(*) > 1
  union all
  select max(l.line), format('the record repeats line %s', min(l.line))
  from import_line l
  join (
    values ('queue', '{version}'::text[]), ('link', '{job_id,on_id}'), ('error', '{job_id,number}'),
      ('step_failure', '{job_id,depth,name}'), ('external_id', '{queue,external_id}'),
      ('group_setting', '{queue,group_key}'), ('group_starts', '{queue,group_key}'),
      ('retry_state', '{job_id}'), ('schedule', '{name}'), ('named_limit', '{name}')
  ) k (type, key) on k.type = l.type
  group by l.type, l.fields ->> k.key[1], l.fields ->> k.key[2], l.fields ->> k.key[3]
  having count(*) > 1
  union all
  select max(s.line), format('the record repeats line %s', min(s.line))
  from steps s
  group by s.job_id, s.depth, s.is_signal, s.name
  having count(*) > 1
  union all
  select max(s.line), 'no record matches the signal that ended the wait'
  from steps s
  where s.outcome in ('signalled', 'delivered')
  group by s.job_id, s.depth, coalesce(s.signal, s.name)
  having not bool_or(s.is_signal)
  union all
  select max(v.line), 'the queue has two current versions'
  from versions v
  where v.current
  group by v.name
  having count(*) > 1
  union all
  select max(v.line), 'the queue has two names'
  from versions v
  group by v.id
  having count(distinct v.name) > 1
  union all
  select v.line, 'no queue record matches dead_letter_queue_id'
  from versions v
  where v.dead_letter_queue_id not in (select o.id from versions o)
  union all
  select l.line, format('no named_limit record matches the limit %s', n.name)
  from import_line l, jsonb_path_query(l.fields, '$.options.limits[*] ? (@ != null)') n (name)
  where l.type = 'queue'
    and n.name not in (select o.fields -> 'name' from import_line o where o.type = 'named_limit')
  union all
  select l.line, 'no queue record matches its queue and settings'
  from import_line l
  where case
    when l.id is not null then (l.fields ->> 'queue') is distinct from
      (select jsonb_object_agg(v.version, v.name) from versions v) ->> (l.fields ->> 'settings')
    when l.type in (
      'dedup_key', 'external_id', 'unpark', 'group_setting', 'group_starts', 'subscription')
    then
      l.fields ->> 'queue' not in (select v.name from versions v where v.current)
  end
  order by 1
  limit 1;
  if found then
    raise exception 'line %: %', problem.line, problem.message using errcode = '22023';
  end if;
end
$$;
