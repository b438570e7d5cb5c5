-- _running_jobs: returns the running jobs among the first n jobs of each lane of a queue that were
-- due at due_by, and for how long they have run. That time is null if their start is unknown.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _running_jobs(
  queue_id bigint,
  n integer,
  due_by timestamptz,
  clock timestamptz
)
returns table (id bigint, token bigint, task text, duration interval)
language sql
stable
as $$
  select j.id, j.token, _tracked_task(j.headers -> 'task'),
    clock - (select * from _attempt_start(j))
  from _queue_lanes(queue_id, clock) l, _first_jobs(l.id, l.tail, due_by, n) j
  where j.lease_until > clock
  offset 0
$$;
