-- _limit_waits: returns how each of a queue's named limits applies to a job, as the queue's next
-- one. `reserved` is what it must leave for other queues. `fits_at` is when the limit is expected
-- to have room for it, apart from a pause. It is null or `clock` if there is room now.
--
-- Notes:  Follows _admit_candidates. A null job costs nothing, so it waits only for pauses.
create or replace function _limit_waits(
  queue_id bigint,
  limits text[],
  job_id bigint,
  since timestamptz,
  clock timestamptz
)
returns table (
  name text,
  amount bigint,
  per interval,
  paused_until timestamptz,
  used bigint,
  reserved bigint,
  cost bigint,
  fits_at timestamptz
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  subject record;
begin
  select _priority_of(j.lane_id) as priority, j.headers -> 'cost' as cost into subject
  from job j where j.id = job_id;
  return query
  select n.name collate "default", l.amount, l.per, l.paused_until, l.used, turn.reserved, c.cost,
    case when c.cost > 0 then greatest(turn.at, (
      select e.at + l.span from _last_excess_start(l.started_at, l.costs, c.allowed) e (at)
      where l.used > c.allowed)) end
  from unnest(limits) n (name)
  cross join lateral _limit_state(n.name, clock) l
  cross join lateral (
    select x.cost, greatest(l.amount - x.cost, 0) as allowed
    from (select case when job_id is null then 0 else _job_cost(subject.cost, n.name) end) x (cost)
  ) c
  -- Assume that the jobs before it in the line start when they fit. Its turn comes when a start
  -- leaves the window, if the starts of one window before and after that time leave room for it.
  -- A long line thus wakes one consumer after the other, and not all of them for each start.
  cross join lateral (
    select min(s.at + l.span) filter (where s.later <= c.allowed) as at,
      least(sum(s.reserved), l.amount)::bigint as reserved
    from (
      select e.at, e.reserved, coalesce(sum(e.n) over (order by e.at range between
        interval '1 microsecond' following and 2 * l.span - interval '1 microsecond' following), 0)
      from (
        select clock - l.span, 0, 0
        union all
        select u.at, u.n, 0 from unnest(l.started_at, l.costs) u (at, n) where u.at > clock - l.span
        union all
        select greatest(p.fits_at, clock), p.cost, case when p.is_near then p.cost else 0 end
        from _places_ahead(l.line, l.amount, l.span, queue_id, subject.priority, since, clock) p
        where p.fits_at < 'infinity'
      ) e (at, n, reserved)
    ) s (at, reserved, later)
  ) turn;
end
$$;
