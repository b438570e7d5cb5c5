-- _limit_waits: returns how each of a queue's named limits applies to a job, as the queue's next
-- one. `fits_at` is the earliest time at which the limit can have room for it, apart from a pause.
-- It is null if there is room now.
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
  select n.name collate "default", l.amount, l.per, l.paused_until, l.used, r.cost, c.cost,
    case when c.cost > 0 and l.used + r.cost > c.allowed then greatest(
      -- There is room for the job itself,
      (select e.at + l.span from _last_excess_start(l.started_at, l.costs, c.allowed) e (at)),
      -- and either also for the jobs before it in the line, or the line has changed.
      least(r.until, (
        select e.at + l.span
        from _last_excess_start(l.started_at, l.costs, c.allowed - r.cost) e (at)
        where r.cost <= c.allowed))) end
  from unnest(limits) n (name)
  cross join lateral _limit_state(n.name, clock) l
  cross join lateral _reserved_for_others(
    l.line, l.amount, l.span, queue_id, subject.priority, since, clock) r
  cross join lateral (
    select x.cost, greatest(l.amount - x.cost, 0) as allowed
    from (select case when job_id is null then 0 else _job_cost(subject.cost, n.name) end) x (cost)
  ) c;
end
$$;
