-- _unpark_group_jobs: unparks the next jobs of the groups named in items and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED); as _register_job_lanes and _prune_parked_ranks.
-- Notes:  Unparking too early is harmless, because claims enforce the order.
--         A call unparks about 1,000 jobs at most, or one for each item. Maintenance continues.
create or replace function _unpark_group_jobs(items loose_end[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_unparked constant integer := 1000;
  clock constant timestamptz := _now();
  queue_ids bigint[];
  keys text[];
  ended bigint[];
  slots bigint[];
  tenants boolean[];
  ids bigint[];
  stamp timestamptz;
begin
  -- 1. Decide how many jobs to unpark in each group: one for each awaited job that has left it, or
  -- one per free slot if that is more, since the limit may have been raised.
  select array_agg(g.queue_id), array_agg(g.group_key), array_agg(g.ended),
    -- With one slot, the count of free slots cannot exceed the number of items.
    array_agg(case when q.is_tenant then greatest(g.ended, _free_slots(q.settings, g.group_key))
      else g.ended end),
    array_agg(q.is_tenant)
  into queue_ids, keys, ended, slots, tenants
  from (
    select e.queue_id, e.group_key, count(*) as ended
    from unnest(items) e
    where e.awaited and e.group_key is not null
    group by e.queue_id, e.group_key
  ) g
  cross join lateral (
    select v as settings, 1 < coalesce((
      select s.group_limit from group_setting s
      where s.queue_id = g.queue_id and s.group_key = g.group_key), v.group_limit) as is_tenant
    from queue v where v.id = g.queue_id and v.current
    offset 0
  ) q;

  -- 2. Lock the first parked jobs. Unparking never waits, so it skips locked jobs. The groups
  -- have equal shares of the limit, so that each of them can continue.
  ids := array(
    select x.id
    from unnest(queue_ids, keys, slots, tenants) g (queue_id, group_key, slots, is_tenant)
    cross join lateral (
      select j.id
      from job j
      where not g.is_tenant
        and _queue_of(j.lane_id) = g.queue_id
        and j.group_key = g.group_key
        and j.turn = _turn_parked_group()
        -- Expired jobs stay parked until a sweep dead-letters them.
        and (j.expires_at is null or j.expires_at > clock)
      order by _group_position(j), j.id
      limit g.slots
      for no key update skip locked
    ) x
  );
  if true = any (tenants) then
    ids := ids || array(
      select x.id
      from unnest(queue_ids, keys, ended, slots, tenants) g (queue_id, key, ended, slots, is_tenant)
      cross join lateral (
        select least(g.slots, greatest(g.ended, (max_unparked - 1) / cardinality(keys) + 1))
        where g.is_tenant
      ) share (n)
      cross join lateral _first_parked(g.queue_id, g.key, share.n, clock) p
      cross join lateral (
        -- Adding 0 keeps the planner from using job_line.
        select j.id from job j where j.id = p.id and j.turn + 0 = _turn_parked_group()
        for no key update skip locked
      ) x);
  end if;

  -- 3. If a group got too few jobs although others remain parked, those were locked or beyond its
  -- share. Record the group, so that _retry_unparks tries again.
  if cardinality(ids) < (select sum(p) from unnest(slots) p) then
    insert into passed_over (queue_id, group_key)
    select g.queue_id, g.group_key
    from (
      select u.queue_id, u.group_key, sum(u.slots) as unused_slots
      from (
        select * from unnest(queue_ids, keys, slots)
        union all
        select _queue_of(j.lane_id), j.group_key, -1 from job j where j.id = any (ids)
      ) u (queue_id, group_key, slots)
      group by u.queue_id, u.group_key
      offset 0
    ) g
    where g.unused_slots > 0
      and exists (
        select from job j
        where _queue_of(j.lane_id) = g.queue_id
          and j.group_key = g.group_key
          and j.turn = _turn_parked_group()
          and j.id <> all (ids)
        offset 0);
  end if;

  -- 4. Return the jobs to their lanes. They get a new run_at, because a watermark may have passed
  -- the old one; resume_at keeps their position in the group.
  if cardinality(ids) > 0 then
    stamp := _register_job_lanes(ids);
    -- Each job becomes awaited, so that deleting it before it runs unparks the next one.
    update job j set run_at = stamp, turn = _turn_unparked(), awaited = true
    where j.id = any (ids);
    perform _notify_job_queues(ids);
    if true = any (tenants) then
      -- The additional rows are the hints of jobs that were cancelled or changed.
      perform _prune_parked_ranks(g.queue_id, g.key, cardinality(ids) + 1000 / cardinality(keys))
      from unnest(queue_ids, keys, tenants) g (queue_id, key, is_tenant)
      where g.is_tenant;
    end if;
  end if;
  return cardinality(ids)::bigint;
end
$$;
