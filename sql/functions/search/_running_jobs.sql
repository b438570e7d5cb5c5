-- _running_jobs: returns the running jobs among the first n jobs of each lane of a queue that were
-- due at due_by, and for how long they have run. That time is null if their start is unknown.
--
-- Locks:  none.
-- Raises: nothing.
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
  select r.id, r.token, r.task, clock - r.started_at
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
  ) l
  left join _watermark(l.id) m on m.tail <= clock
  cross join lateral (
    select j.id, j.token, j.lease_until,
      case when j.lease_until > clock then _tracked_task(j.headers -> 'task') end as task,
      case when j.lease_until > clock then (select * from _attempt_start(j)) end as started_at
    from job j
    where j.lane_id = l.id and j.lane_id > 0
      and j.run_at between coalesce(m.tail, '-infinity') and due_by
    order by j.run_at, j.id
    limit n
  ) r
  where r.lease_until > clock
$$;
