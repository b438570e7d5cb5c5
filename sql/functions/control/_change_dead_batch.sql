-- _change_dead_batch: redrives, replays or discards those of the given dead jobs or dead letters
-- that still match a filter.
--
-- Locks:  as _lock_dead_members; unless it discards, the live parents, so that none ends; as
--         _redrive_jobs and discard_dead. None in a dry run.
-- Raises: during the call, JQ001 if a queue is dropped, and JQ003 if a parent dies and is removed.
-- Notes:  A tree that _redrive_jobs would reject gets an outcome instead, so that it cannot keep
--         the caller from reaching later jobs.
create or replace function _change_dead_batch(
  action text,
  filter jsonb,
  ids bigint[],
  dry_run boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  selected bigint[] := ids;
  members bigint[];
  below_superseded bigint[];
  rejected bigint[];
begin
  if action = 'replay' then
    selected := array(select j.id from job j where j.id = any (ids) and _can_replay(j.payload));
  end if;
  if not dry_run then
    members := _lock_dead_members(
      case action when 'discard' then ids else _dead_tree_ids(selected, orphans => true) end);
    selected := _still_matching(
      filter, array(select unnest(selected) intersect select unnest(members)));
  end if;
  if action = 'discard' then
    if not dry_run then
      perform discard_dead(selected);
    end if;
    return query select unnest(selected), 'discarded';
    return;
  end if;

  if not dry_run then
    perform _lock_jobs(
      array(select d.parent_id from dead_job d where d.id = any (members)), descendants => false);
  end if;
  members := _dead_tree_ids(selected, orphans => false);
  -- As in redrive, a caller that names the jobs also gets those of a superseded tree.
  if action = 'redrive' and filter ? 'ids' then
    below_superseded := array(
      select d.id
      from unnest(_dead_tree_ids(selected, orphans => true)) u (id),
        lateral (select x.id, x.parent_id from dead_job x where x.id = u.id offset 0) d
      where case when d.parent_id is not null then _is_superseded(_linked_parent(d.id)) end);
    members := array(
      select unnest(members) union select unnest(_dead_tree_ids(below_superseded, orphans => true))
      order by 1);
  end if;
  return query
  select o.id, 'parent ended' from (select unnest(selected) except select unnest(members)) o (id);
  members := _without_obstacles(members, case action when 'replay' then selected
    else array(select d.id from dead_job d where d.id = any (members)) end);
  for outcome, rejected in
    select x.obstacle, array_agg(x.id)
    from (select u.id, _redrive_obstacle(u.id) as obstacle from unnest(members) u (id) offset 0) x
    where x.obstacle is not null
    group by 1
    order by 1
  loop
    rejected := array(
      select unnest(_dead_tree_ids(rejected, orphans => true)) intersect select unnest(members));
    members := array(select unnest(members) except select unnest(rejected) order by 1);
    return query select unnest(rejected), outcome;
  end loop;
  if dry_run then
    perform _warn_of_repeated_work(_member_jobs(members));
  else
    members := _lock_dead_members(members);
    perform _redrive_jobs(members, dry_run => false);
  end if;
  return query
  select unnest(members), case action when 'replay' then 'replayed' else 'redriven' end;
end
$$;
