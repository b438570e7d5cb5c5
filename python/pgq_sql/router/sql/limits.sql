-- A named limit is on one shard, with all the queues that use it. A copy on another shard would
-- grant the whole amount again.

-- _limit_key: returns the name of a limit in the table placement. No queue's name has a space.
create or replace function _limit_key(name text)
returns text
language sql
immutable
return 'limit ' || name;

-- _route_limit: returns the shard of a limit, and blocks place_limit until the transaction ends.
create or replace function _route_limit(name text)
returns integer
language sql
return _route_queue(_limit_key(name));

-- _has_limit: returns whether a shard has a limit, wherever its name is routed.
create or replace function _has_limit(shard integer, name text)
returns boolean
language plpgsql
set search_path from current
as $$
begin
  return exists (select from _on_named_limits(shard, false) l where l.name = $2);
end
$$;

-- _route_new_limit: returns the shard of a limit that the call may create. Raises JQ004 if the limit
-- is only on another shard, where an import or a direct connection has created it.
create or replace function _route_new_limit(name text)
returns integer
language plpgsql
set search_path from current
as $$
declare
  target constant integer := _route_limit(name);
  other integer;
begin
  if _has_limit(target, name) then
    return target;
  end if;
  for other in select s.number from shard s where s.number <> target order by 1 loop
    if _has_limit(other, name) then
      raise exception 'limit "%" exists on shard % but is routed to shard %', name, other, target
        using errcode = 'JQ004',
          hint = format('Correct the route with: pgq router place --limit %s %s', name, other);
    end if;
  end loop;
  return target;
end
$$;

-- _route_queue_settings: returns the shard of a queue and its dead-letter queue. Raises 22023 if a
-- limit in the options is on another shard.
create or replace function _route_queue_settings(queue text, dead_letter_queue text, options jsonb)
returns integer
language plpgsql
set search_path from current
as $$
declare
  target constant integer := _route_all(array[queue, dead_letter_queue], null);
  name text;
  home integer;
begin
  for name in
    select v #>> '{}'
    from jsonb_path_query(options, 'strict $.limits[*] ? (@.type() == "string")', silent => true) v
    order by (v #>> '{}') collate "C"
  loop
    home := _route_limit(name);
    continue when home = target;
    -- The queue's shard reports a limit that does not exist.
    if _has_limit(home, name) then
      raise exception 'a queue and its limits must be on the same shard'
        using errcode = '22023',
          detail = format('queue "%s" is on shard %s, limit "%s" is on shard %s',
            left(queue, 100), target, name, home),
          hint = format('Place or move the queue to shard %s. Or, if no queue uses the limit, drop '
            'it, run pgq router place --limit %s %s, and create it again.', home, name, target);
    end if;
  end loop;
  return target;
end
$$;

-- place_limit: routes the name of a limit to a shard, as place_queue does for a queue.
create or replace function place_limit(name text, shard integer, force boolean default false)
returns boolean
language plpgsql
set search_path from current
as $$
declare
  previous integer;
begin
  perform _require_owner();
  if num_nulls(name, shard, force) > 0 then
    raise exception 'name, shard and force must not be null' using errcode = '22023';
  elsif name collate "C" !~ '^[A-Za-z0-9_.:/-]{1,100}$' then
    raise exception 'name must have 1 to 100 ASCII letters, digits or the characters _ - . : /'
      using errcode = '22023', detail = format('limit "%s"', left(name, 200));
  end if;
  perform _conninfo(shard);
  perform pg_advisory_xact_lock(_placement_lock_key(_limit_key(name)));
  previous := _placed_on(_limit_key(name));
  if previous = shard then
    return false;
  end if;
  if not force then
    if _has_limit(previous, name) then
      raise exception 'limit "%" already exists on shard %', name, previous
        using errcode = 'JQ004',
          hint = 'Move all its queues with pgq router move. If it has none, drop it first.';
    end if;
  end if;
  insert into placement values (_limit_key(name), shard)
  on conflict on constraint placement_pkey do update set shard = excluded.shard;
  return true;
end
$$;

-- _place_limits_of: routes the limits of a new shard to it. Raises JQ004 if a name is in use.
create or replace function _place_limits_of(added integer)
returns void
language plpgsql
set search_path from current
as $$
declare
  name text;
  home integer;
begin
  for name in select l.name from _on_named_limits(added, false) l order by l.name collate "C" loop
    home := _route_limit(name);
    if _has_limit(home, name) then
      raise exception 'shard % has a limit whose name is in use', added
        using errcode = 'JQ004', detail = format('limit "%s" is also on shard %s', name, home),
          hint = 'Drop one of the two limits.';
    end if;
    perform place_limit(name, added, force => true);
  end loop;
end
$$;
