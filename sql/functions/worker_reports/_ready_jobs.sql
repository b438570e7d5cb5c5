-- _ready_jobs: returns when the first n ready jobs of each lane of a queue became ready.
--
-- Notes:  It ignores the pauses and rates of groups; see _backlog.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _ready_jobs(queue_id bigint, n integer, clock timestamptz)
returns table (since timestamptz)
language sql
stable
as $$
  select ready.since
  from _queue_lanes(queue_id, clock) l
  cross join lateral (
    select coalesce(j.lease_until, j.run_at) as since
    from job j
    where j.lane_id = l.id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (l.tail, l.tail_id)
      and j.run_at <= clock
      and (j.lease_until is null or j.lease_until <= clock)
    order by j.run_at, j.id
    limit n
  ) ready
$$;
