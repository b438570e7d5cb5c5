-- _unpark_group_jobs: unparks the next jobs of the groups named in items and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED); as _register_job_lanes.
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
  ids bigint[];
  stamp timestamptz;
begin
  -- 1. Decide how many jobs to unpark in each group: one for each awaited job that has left it, or
  -- one per free slot if that is more, since the limit may have been raised.
  select array_agg(g.queue_id), array_agg(g.group_key), array_agg(g.ended),
    array_agg(case
      -- With one slot, the count of free slots cannot exceed the number of items.
      when q.group_limit = 1 and not exists (
        select from group_setting s
        where s.queue_id = g.queue_id and s.group_key = g.group_key and s.group_limit > 1
        offset 0)
      then g.ended
      else greatest(g.ended, _free_slots(q, g.group_key)) end)
  into queue_ids, keys, ended, slots
  from (
    select e.queue_id, e.group_key, count(*) as ended
    from unnest(items) e
    where e.awaited and e.group_key is not null
    group by e.queue_id, e.group_key
  ) g
  cross join lateral (select * from queue v where v.id = g.queue_id and v.current offset 0) q;

  -- 2. Lock the first parked jobs. Unparking never waits, so it skips locked jobs. The groups
  -- have equal shares of the limit, so that each of them can continue.
  ids := array(
    select x.id
    from unnest(queue_ids, keys, ended, slots) g (queue_id, group_key, ended, slots)
    cross join lateral (
      select j.id
      from job j
      where _queue_of(j.lane_id) = g.queue_id
        and j.group_key = g.group_key
        and j.turn = _turn_parked_group()
        -- Expired jobs stay parked until a sweep dead-letters them.
        and (j.expires_at is null or j.expires_at > clock)
      order by _group_position(j), j.id
      limit least(g.slots, greatest(g.ended, (max_unparked - 1) / cardinality(keys) + 1))
      for no key update skip locked
    ) x
  );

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
  end if;
  return cardinality(ids)::bigint;
end
$$;
