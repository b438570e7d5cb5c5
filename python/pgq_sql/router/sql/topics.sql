-- Each shard stores the patterns of the other shards, so that it can reject a direct publish that
-- would miss a subscriber.

-- _patterns_on: returns the patterns to which the queues of a shard subscribe.
create or replace function _patterns_on(shard integer)
returns text[]
language plpgsql
set search_path from current
as $$
begin
  return array(select distinct s.pattern from _on_subscriptions(shard, false) s order by 1);
end
$$;

-- _share_patterns: copies the patterns of a shard to the others. A shard that is down causes a
-- warning.
create or replace function _share_patterns(origin integer)
returns void
language plpgsql
set search_path from current
as $$
declare
  other integer;
begin
  for other in select s.number from shard s where s.number <> origin order by 1 loop
    begin
      -- An older list must not overwrite a newer one.
      perform pg_advisory_xact_lock(_patterns_lock_key());
      perform from _on_set_remote_subscriptions(other, false, origin, _patterns_on(origin));
    exception
      when connection_failure then
        raise warning 'shard % did not receive the subscriptions of shard %', other, origin
          using detail = sqlerrm, hint = 'When both are reachable, run pgq router upgrade.';
    end;
  end loop;
end
$$;

-- _share_all_patterns: copies the patterns of every reachable shard to the others.
create or replace function _share_all_patterns()
returns void
language plpgsql
set search_path from current
as $$
begin
  perform _share_patterns(s.number) from shard s order by s.number;
end
$$;

-- _outdated_patterns: returns each pair of the shards in which the first has an outdated copy of
-- the patterns of the second.
create or replace function _outdated_patterns(shards integer[])
returns table (holder integer, origin integer)
language plpgsql
set search_path from current
as $$
begin
  return query
  with actual as (
    select s as origin, p.pattern from unnest(shards) s, _on_subscriptions(s, true) p
  ), expected as (
    select h as holder, a.origin, a.pattern from unnest(shards) h, actual a where a.origin <> h
  ), stored as (
    select h as holder, r.shard as origin, r.pattern
    from unnest(shards) h, _on_remote_subscriptions(h, true) r
    where r.shard = any (shards)
  )
  select distinct d.holder, d.origin
  from ((table expected except table stored) union all (table stored except table expected)) d
  order by 1, 2;
exception when undefined_function or undefined_table then
  return;
end
$$;
