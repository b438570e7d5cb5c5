-- _require_owner: rejects a role that may not configure the router.
create or replace function _require_owner()
returns void
language plpgsql
set search_path from current
as $$
begin
  if not has_table_privilege('shard', 'insert') then
    raise exception 'only the owner of the router may configure it'
      using errcode = '42501', hint = 'Connect as the role that ran pgq router install.';
  end if;
end
$$;

-- _find_role: returns a role of the router.
create or replace function _find_role(role name)
returns regrole
language plpgsql
set search_path from current
as $$
begin
  if to_regrole(quote_ident(role)) is null then
    raise exception 'no such role'
      using errcode = '22023', detail = format('role "%s"', role),
        hint = 'Create the role on the router and on every shard.';
  end if;
  return quote_ident(role)::regrole;
end
$$;

-- queue_shard: returns the address of a queue's shard without calling the shard.
create or replace function queue_shard(queue text)
returns table (shard integer, conninfo text, schema text)
language plpgsql
stable
set search_path from current
as $$
begin
  if queue is null then
    raise exception 'queue must not be null' using errcode = '22023';
  end if;
  return query
  select s.number, s.conninfo, current_schema()::text
  from shard s where s.number = _placed_on(queue);
end
$$;

-- list_shards: returns each shard, and whether the current role can call it.
create or replace function list_shards()
returns table (
  shard integer, conninfo text, schema text, reachable boolean, schema_version text, error text
)
language plpgsql
set search_path from current
as $$
declare
  actual integer;
begin
  schema := current_schema();
  for shard, conninfo in
    select s.number, s.conninfo from shard s
    where s.number in (select t.number from _targets(null) t)
    order by 1
  loop
    begin
      select n.value, v.value into actual, schema_version
      from _on_shard_number(shard, false) n, _on_schema_version(shard, false) v;
      error := case when actual is distinct from shard
        then format('the installation at this address has shard number %s', actual) end;
    exception when others then
      get stacked diagnostics error = pg_exception_detail;
      error := coalesce(nullif(error, ''), sqlerrm);
      schema_version := null;
    end;
    reachable := error is null;
    return next;
  end loop;
end
$$;

-- place_queue: routes a queue name to a shard, and returns whether the route changed. Waits for
-- transactions that have used the old route, and blocks new calls until this transaction ends.
create or replace function place_queue(queue text, shard integer, force boolean default false)
returns boolean
language plpgsql
set search_path from current
as $$
declare
  previous integer;
begin
  perform _require_owner();
  if num_nulls(queue, shard, force) > 0 then
    raise exception 'queue, shard and force must not be null' using errcode = '22023';
  elsif queue collate "C" !~ '^[A-Za-z0-9_.:/-]{1,100}$' then
    raise exception 'queue must have 1 to 100 ASCII letters, digits or the characters _ - . : /'
      using errcode = '22023', detail = format('queue "%s"', left(queue, 200));
  end if;
  perform _conninfo(shard);
  perform pg_advisory_xact_lock(_placement_lock_key(queue));
  previous := _placed_on(queue);
  if previous = shard then
    return false;
  end if;
  if not force then
    if exists (select from _on_queues(previous, false) q where q.queue = $1) then
      raise exception 'queue "%" already exists on shard %', queue, previous
        using errcode = 'JQ004',
          hint = 'Use pgq router move. With force, the queue''s jobs stay on the old shard.';
    end if;
  end if;
  insert into placement values (queue, shard)
  on conflict on constraint placement_pkey do update set shard = excluded.shard;
  return true;
end
$$;

-- set_shard_password: stores the password with which a role logs in to shards. Null deletes it.
create or replace function set_shard_password(role name, password text)
returns void
language plpgsql
set search_path from current
as $$
declare
  target constant regrole := _find_role(role);
begin
  perform _require_owner();
  delete from role_password p where p.role = target;
  insert into role_password select target, $1, $2 where $2 is not null;
end
$$;

-- _grant_on_shard: calls grant_access on a shard, and names the shard if it rejects the role.
create or replace function _grant_on_shard(shard integer, role name, capability text)
returns void
language plpgsql
set search_path from current
as $$
begin
  perform from _on_grant_access(shard, false, role, capability);
exception when invalid_parameter_value then
  if sqlerrm <> 'no such role' then
    raise;
  end if;
  raise exception 'no such role on shard %', shard
    using errcode = '22023', detail = format('role "%s"', role),
      hint = 'Create the role on every shard.';
end
$$;

-- _add_shard: records a shard's address. For a new shard, places its queues and limits, and repeats
-- the grants. A new address must have the queues of the old one, which can be checked only while
-- that answers.
create or replace function _add_shard(added integer, address text, login text, replace boolean)
returns void
language plpgsql
set search_path from current
as $$
declare
  previous text;
  names text[];
  conflict text;
begin
  perform _require_owner();
  lock table shard in share row exclusive mode;
  previous := (select s.conninfo from shard s where s.number = added);
  if previous <> address and not replace then
    raise exception 'the router already has shard %', added
      using errcode = 'JQ004', detail = previous,
        hint = 'Number a new shard with pgq migrate --shard. After a failover, use --replace.';
  elsif added <> 0 and not exists (select from shard) then
    raise exception 'the first shard must be shard 0, not shard %', added using errcode = 'JQ004';
  elsif previous <> address then
    names := array(select q.queue from _on_queues(added, true) q);
  end if;
  insert into shard values (added, address) on conflict (number) do update set conninfo = address;
  insert into owner_login values (added, login)
  on conflict (shard) do update set credentials = login;
  if (select n.value from _on_shard_number(added, false) n) is distinct from added then
    raise exception 'from the router, the address does not lead to shard %', added
      using errcode = 'JQ004', detail = address;
  elsif (select v.value from _on_schema_version(added, false) v) < schema_version() then
    raise exception 'shard % has an older release than the router', added using errcode = 'JQ006';
  end if;
  select n into conflict
  from (select unnest(names) except select q.queue from _on_queues(added, false) q) lost (n);
  if found then
    raise exception 'the new address is not a copy of shard %', added
      using errcode = 'JQ004', detail = format('it lacks queue "%s"', conflict),
        hint = 'To add another shard, number it with pgq migrate --shard.';
  end if;
  perform _share_all_patterns();
  if previous is not null or added = 0 then
    return;
  end if;

  names := array(select q.queue from _on_queues(added, false) q);
  select format('queue "%s" is also on shard %s', q.queue, s.number) into conflict
  from (select distinct _placed_on(n) from unnest(names) n) s (number),
    _on_queues(s.number, false) q
  where q.queue = any (names);
  if found then
    raise exception 'shard % has a queue whose name is in use', added
      using errcode = 'JQ004', detail = conflict, hint = 'Drop one of the two queues.';
  end if;
  perform place_queue(n, added, force => true) from unnest(names) n;
  perform _place_limits_of(added);
  perform _grant_on_shard(added, r.rolname, c.capability)
  from pg_roles r, unnest(_capabilities_of(r.oid)) c (capability);
end
$$;
