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
    from _due_in_lane(l.id, l.tail, l.tail_id, clock) j
    where j.lease_until is null or j.lease_until <= clock
    limit n
  ) ready
$$;
