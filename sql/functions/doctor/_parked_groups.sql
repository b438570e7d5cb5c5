-- _parked_groups: returns the groups of a queue in which jobs wait for a slot. since is when the
-- first of these jobs was due.
--
-- Notes:  Only parked jobs count, because the others are ready and belong to the ordinary backlog.
--         It reads the first n and the last 1,000 of each lane's parked and suspended jobs. Paused
--         and exhausted groups have their own findings.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _parked_groups(target queue, n integer, clock timestamptz)
returns table (key text, jobs bigint, since timestamptz)
language sql
stable
as $$
  select g.group_key, g.jobs, g.since
  from (
    select p.group_key, count(*) as jobs, min(p.resume_at) as since
    from (
      select distinct i.id from lane i
      where i.id between _first_lane((target).id) and _last_lane((target).id)
    ) l
    cross join lateral (
      select j.id, j.turn, j.group_key, j.resume_at
      from _first_jobs(l.id, 'infinity', 'infinity', n) j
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
    -- A group that runs at its rate is not held for a moment before each claim. A pause
    -- counts only until its end.
    then (
      select s.held_until is null or s.held_until <= clock and s.held_until = s.paused_until
      from _group_limits(target, g.group_key, clock - interval '1 second') s)
    else true end
$$;
