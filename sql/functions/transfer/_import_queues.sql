-- _import_queues: inserts the queue records of an import. Returns the ids of queues that existed.
--
-- Locks:  the rows that it writes. The caller has called _lock_queue_table.
-- Raises: JQ004 if an existing queue has another policy; as alter_queue.
-- Notes:  An existing queue keeps its current version. It gets the imported ones for their jobs.
--         These get its keep_dead, because a dropped queue uses that of its highest version.
create or replace function _import_queues()
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
declare
  existing bigint[] := '{}'::bigint[];
  source record;
begin
  for source in
    select distinct on (r.id) l.line, r.id, r.policy, q.id as target_id, q.policy as target_policy,
      r.current, l.fields -> 'options' as options,
      (l.fields ->> 'paused_until')::timestamptz as until
    from import_line l
    cross join jsonb_populate_record(null::queue, l.fields) r
    left join lateral (
      select v.id, v.policy from queue v where v.name = l.fields ->> 'queue' and v.current offset 0
    ) q on r.current
    where l.type = 'queue'
    order by r.id, r.current desc
  loop
    if source.policy <> source.target_policy then
      raise exception 'line %: the queue exists with policy "%" instead of "%"',
        source.line, source.target_policy, source.policy
        using errcode = 'JQ004', hint = 'Change the policy of the existing queue.';
    end if;
    existing := array_remove(existing || source.target_id, null);
    insert into import_id values (
      source.id, coalesce(source.target_id, nextval(pg_get_serial_sequence('queue', 'id'))),
      'queue');
    if source.current and source.target_id is null then
      perform _set_queue_options(_imported_id(source.id, 'queue'), source.options, '{}');
      insert into queue_pause
      select _imported_id(source.id, 'queue'), source.until where source.until < 'infinity';
    end if;
  end loop;

  insert into import_id
  select (l.fields ->> 'version')::bigint, nextval(pg_get_serial_sequence('queue', 'version')),
    'settings'
  from import_line l
  where l.type = 'queue'
  order by 1;

  with inserted as (
    insert into queue overriding system value
    select n.*
    from import_line l, jsonb_populate_record(null::queue, l.fields) r,
      jsonb_populate_record(r, jsonb_build_object(
        'version', _imported_id(r.version, 'settings'),
        'id', _imported_id(r.id, 'queue'),
        'name', l.fields -> 'queue',
        'current', r.current and _imported_id(r.id, 'queue') <> all (existing),
        'keep_dead', coalesce(
          (select q.keep_dead from queue q where q.id = _imported_id(r.id, 'queue') and q.current),
          r.keep_dead),
        'created_at', least(r.created_at, _now()),
        'dead_letter_queue_id', _imported_id(r.dead_letter_queue_id, 'queue'))) n
    where l.type = 'queue'
    returning id, current
  )
  insert into lane (id) select _lane_id(i.id) from inserted i where i.current;
  perform _notify_queue_change(q, dropped => false)
  from import_id i
  cross join lateral (select * from queue v where v.id = i.new_id and v.current offset 0) q
  where i.kind = 'queue' and q.id <> all (existing);

  -- This changes nothing, but rejects a cycle.
  perform alter_queue(q.name, dead_letter_queue => d.name)
  from (select distinct l.fields ->> 'queue' from import_line l where l.type = 'queue') i (name)
  cross join lateral (select * from queue v where v.name = i.name and v.current offset 0) q
  cross join lateral (
    select * from queue v where v.id = q.dead_letter_queue_id and v.current offset 0) d;
  return existing;
end
$$;
