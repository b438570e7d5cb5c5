-- _group_stall: returns one row if a backlog of a queue waits for the slots of groups. key is the
-- group with most of these jobs.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Only parked jobs count, because the others are ready and belong to the ordinary backlog.
--         It reads both ends of each lane's parked and suspended jobs. Paused and exhausted groups
--         have their own findings.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _group_stall(target queue, clock timestamptz)
returns table (key text, jobs bigint, duration interval)
language sql
stable
as $$
  select (array_agg(g.group_key order by g.jobs desc, g.group_key))[1], sum(g.jobs)::bigint,
    clock - min(g.since)
  from (
    select min(o.value::integer) as max_backlog
    from queue_option o where o.queue_id = (target).id and o.name = 'max_backlog'
  ) o
  cross join lateral (
    select p.group_key, count(*) as jobs, min(p.resume_at) as since
    from (
      select distinct i.id from lane i
      where i.id between _first_lane((target).id) and _last_lane((target).id)
    ) l
    cross join lateral (
      select j.id, j.turn, j.group_key, j.resume_at
      from _first_jobs(l.id, 'infinity', 'infinity', least(greatest(o.max_backlog, 1000), 100000)) j
      union
      (select j.id, j.turn, j.group_key, j.resume_at from job j
      where j.lane_id = l.id and j.lane_id > 0 and j.run_at = 'infinity'
      order by j.id desc
      limit 1000)
    ) p
    where p.turn = _turn_parked_group()
    group by p.group_key
  ) g
  where case when (select * from _has_group_limits((target).id))
    then (select s.held_until is null from _group_limits(target, g.group_key, clock) s)
    else true end
  having sum(g.jobs) > min(o.max_backlog)
    or sum(g.jobs) >= 100 and min(g.since) < clock - interval '5 minutes'
$$;
