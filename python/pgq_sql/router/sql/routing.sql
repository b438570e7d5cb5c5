-- Arguments that name no shard, such as nulls, go to shard 0, which raises the usual error.

-- _placement_lock_key: queues share 1024 keys, which limits the locks of a transaction.
create or replace function _placement_lock_key(queue text)
returns bigint
language sql
immutable
return ('placement'::regclass::oid::bigint << 32) | (hashtext(queue) & 1023);

-- _move_lock_key: a move holds this key until the queues exist on one shard again. Calls that look
-- for subscriptions or schedules on every shard wait for it, or they could find both copies or none.
create or replace function _move_lock_key()
returns bigint
language sql
immutable
return ('placement'::regclass::oid::bigint << 32) | 1024;

-- _patterns_lock_key: serializes the copying of patterns between shards.
create or replace function _patterns_lock_key()
returns bigint
language sql
immutable
return ('placement'::regclass::oid::bigint << 32) | 1025;

-- _json_ids: returns the job ids at a JSON path. The shard rejects other values.
create or replace function _json_ids(document jsonb, path jsonpath)
returns bigint[]
language sql
immutable
return array(
  select (v #>> '{}')::bigint from jsonb_path_query(document, path, silent => true) v
  where v #>> '{}' ~ '^0*[0-9]{1,18}$');

-- _placed_on: returns the shard of a queue.
create or replace function _placed_on(queue text)
returns integer
language plpgsql
stable
set search_path from current
as $$
begin
  return coalesce((select p.shard from placement p where p.queue = $1), 0);
end
$$;

-- _route_queue: returns the shard of a queue, and blocks place_queue until the transaction ends.
create or replace function _route_queue(queue text)
returns integer
language plpgsql
set search_path from current
as $$
begin
  perform pg_advisory_xact_lock_shared(_placement_lock_key(queue));
  return _placed_on(queue);
end
$$;

-- _route_job: returns the shard that a job id names.
create or replace function _route_job(job_id bigint)
returns integer
language plpgsql
stable
set search_path from current
as $$
declare
  named constant integer := greatest(job_id, 0) >> 46;
begin
  if not exists (select from shard s where s.number = named) then
    raise exception 'job % belongs to shard %, which the router does not have', job_id, named
      using errcode = 'JQ003', hint = 'Check the id, or add the shard with pgq router add-shard.';
  end if;
  return named;
end
$$;

-- _route_all: returns the shard of all the queues and jobs. Raises 22023 if there are several.
create or replace function _route_all(queues text[], job_ids bigint[])
returns integer
language plpgsql
set search_path from current
as $$
declare
  shards integer[];
  examples text;
begin
  select array_agg(e.shard),
    string_agg(format('%s is on shard %s', e.item, e.shard), ', ' order by e.shard)
  into shards, examples
  from (
    select i.shard, min(i.item) as item
    from (
      select _route_queue(q), format('queue "%s"', left(q, 100))
      from unnest(queues) q where q is not null group by q
      union all
      select _route_job(min(j)), 'job ' || min(j) from unnest(job_ids) j where j > 0
      group by j >> 46
    ) i (shard, item)
    group by i.shard
  ) e;
  if cardinality(shards) > 1 then
    raise exception 'the queues and jobs of one call must be on the same shard'
      using errcode = '22023', detail = examples,
        hint = 'Place linked queues on one shard. For unrelated jobs, make one call per shard.';
  end if;
  return coalesce(shards[1], 0);
end
$$;

-- _require_current_routes: rejects a snapshot that could send a job to a queue's previous shard, or
-- hide a new shard from publish.
create or replace function _require_current_routes()
returns void
language plpgsql
as $$
begin
  if current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
    raise exception 'adding jobs through a router requires READ COMMITTED' using errcode = '25001';
  end if;
end
$$;

-- _route_enqueue: returns the shard of a queue and of the jobs that its new jobs are linked to.
create or replace function _route_enqueue(
  queue text, parent_id bigint, depends_on bigint[], options jsonb
)
returns integer
language plpgsql
set search_path from current
as $$
begin
  perform _require_current_routes();
  if num_nonnulls(parent_id, depends_on, options -> 'items') = 0 then
    return _route_queue(queue);
  end if;
  return _route_all(array[queue],
    array(select unnest(depends_on)) || parent_id || _json_ids(options, '$.items[*].parent_id'));
end
$$;

-- _route_tree: returns the shard of the queues and jobs that the nodes of a tree name.
create or replace function _route_tree(tree jsonb)
returns integer
language plpgsql
set search_path from current
as $$
begin
  perform _require_current_routes();
  return (
    with recursive nodes (node) as (
      select tree
      union all
      select c from nodes, jsonb_path_query(node, 'strict $.children[*]', silent => true) c
    )
    select _route_all(array(select node ->> 'queue' from nodes), array(
      select unnest(_json_ids(node, '$.parent_id') || _json_ids(node, '$.depends_on[*]'))
      from nodes)));
end
$$;

-- _route_export: returns the shard of an export, which must come from one snapshot.
create or replace function _route_export(queues text[])
returns integer
language plpgsql
set search_path from current
as $$
begin
  if queues is null and exists (select from shard s where s.number > 0) then
    raise exception 'an export cannot include several shards'
      using errcode = '22023', hint = 'Name the queues of one shard, or connect to the shard.';
  end if;
  return _route_all(queues, null);
end
$$;

-- _route_any: returns the first reachable shard.
create or replace function _route_any()
returns integer
language plpgsql
set search_path from current
as $$
declare
  target integer;
begin
  for target in select s.number from _targets(null) s loop
    if exists (select from _on_shard_number(target, true)) then
      return target;
    end if;
  end loop;
  return 0;
end
$$;

-- _targets: returns the shard of a queue, or for null all shards in order. A call may omit an
-- optional shard if it is down. The private setting pgq_sql.read_queues reduces all shards to those
-- of some queues; see client/_shard_scope.py.
create or replace function _targets(queue text)
returns table (number integer, optional boolean)
language plpgsql
rows 4
set search_path from current
as $$
declare
  wanted constant text[] := nullif(current_setting('pgq_sql.read_queues', true), '');
begin
  if queue is null then
    return query
    select s.number, true from shard s
    where wanted is null or s.number in (select _placed_on(name) from unnest(wanted) name)
    order by 1;
  end if;
  if not found then
    return query select _route_queue(queue), false;
  end if;
end
$$;

-- _schedule_shards: returns the shards that have a schedule. Workers declare schedules on their own
-- shards, so it searches every shard for the name.
create or replace function _schedule_shards(name text)
returns integer[]
language plpgsql
set search_path from current
as $$
declare
  target integer;
  holders integer[];
  down integer;
begin
  perform pg_advisory_xact_lock_shared(_move_lock_key());
  for target in select s.number from _targets(null) s loop
    begin
      if exists (select from _on_schedules(target, false) s where s.name = $1) then
        holders := holders || target;
      end if;
    exception when connection_failure then
      down := target;
    end;
  end loop;
  -- If no shard has the name, the result or the error comes from a shard that may have it.
  return coalesce(holders, array[coalesce(down, 0)]);
end
$$;

-- _check_follow_up_shard: explains that a shard has not found a queue, if an on_failure within the
-- options or the tree of the call names a queue that is routed elsewhere. Such a queue does not
-- choose the route, and the shard cannot know where it is.
create or replace function _check_follow_up_shard(shard integer, job_options jsonb)
returns void
language plpgsql
set search_path from current
as $$
declare
  other constant text := (
    select q.name #>> '{}'
    from jsonb_path_query(job_options, 'lax $.**.on_failure.queue') q (name)
    where _placed_on(q.name #>> '{}') <> shard
    limit 1);
begin
  if other is not null then
    raise exception 'no such queue'
      using errcode = 'JQ001', constraint = 'same_shard',
        detail = format('queue "%s" is routed to shard %s, but the call ran on shard %s',
          left(other, 200), _placed_on(other), shard),
        hint = 'The queue of a job and that of its on_failure must be on one shard. Use pgq router '
          'move for an existing queue, or pgq router place for a new one.';
  end if;
end
$$;
