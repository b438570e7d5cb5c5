-- Returns the findings of every shard, and those that only the router can see.
declare
  target record;
  reached integer[];
  moving text[] := array[]::text[];
begin
  if to_regclass('unfinished_move') is not null then
    moving := array(select unnest(m.queues) from unfinished_move m);
    return query
    select 'error', 'unfinished move', array_to_string(m.queues, ', '),
      format('the move from shard %s to shard %s is running or was interrupted',
        m.source, m.target),
      'Unless the move is still running, run pgq router recover. Do not place, resume or drop '
        'these queues yourself, because their jobs could run twice.'
    from unfinished_move m
    order by m.id;
  end if;
  for target in select l.*, 'shard ' || l.shard as label from list_shards() l loop
    if not target.reachable then
      return query
      select 'error', 'unreachable shard', target.label, target.error,
        'Start the shard, or change its address with pgq router add-shard --replace.';
      continue;
    end if;
    reached := reached || target.shard;
    return query
    select r.severity, r.finding, r.subject, concat(target.label, ': ', r.detail), r.hint
    from _on_doctor(target.shard, true) r
    where r.finding <> 'paused with jobs waiting'
      or r.subject not in (select format('queue "%s"', name) from unnest(moving) name)
    union all
    select 'warning', 'shard release', target.label,
      format('the shard has release %s and the router %s', target.schema_version, schema_version()),
      'Upgrade every shard with pgq migrate or a file of sql/plain. Then run pgq router upgrade.'
    where target.schema_version <> schema_version()
    union all
    select 'warning', 'misplaced queue', q.queue,
      format('it exists on %s but is routed to shard %s', target.label, _placed_on(q.queue)),
      format('Drain the queue and drop it on that shard, or as the owner of the router run: '
        'select %I.place_queue(%L, %s);', current_schema(), q.queue, target.shard)
    from _on_queues(target.shard, true) q
    where _placed_on(q.queue) <> target.shard and q.queue <> all (moving);
    -- A shard of an earlier release may lack the view.
    continue when target.schema_version < schema_version();
    return query
    select 'warning', 'misplaced limit', l.name,
      format('it exists on %s but is routed to shard %s', target.label, p.shard),
      format('If both shards have it, each grants the whole amount, so drop one copy. To keep this '
        'one, then run: pgq router place --limit %s %s', l.name, target.shard)
    from _on_named_limits(target.shard, true) l, _placed_on(_limit_key(l.name)) p (shard)
    where p.shard <> target.shard and not l.queues && moving;
  end loop;
  return query
  select 'warning', 'duplicate schedule', r.name,
    'it exists on shards ' || string_agg(s::text, ', ' order by s),
    'Declare it again through the router as an admin, or rename it.'
  from unnest(reached) s, _on_schedules(s, true) r
  group by r.name
  having count(*) > 1;
  return query
  select 'warning', 'outdated subscriptions', 'shard ' || o.holder,
    format('its copy of the subscriptions of shard %s is outdated, so a publish on it can miss '
      'a subscriber or fail', o.origin),
    'Change subscriptions only through the router. '
      || format('As its owner, run: select %I.repair();', current_schema())
  from _outdated_patterns(reached) o;
end
