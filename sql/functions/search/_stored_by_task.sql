-- _stored_by_task: counts the live and dead jobs of a queue by task, at a bounded cost.
--
-- Notes:  A task can have several rows. exact is false in the rows of a range that has reached the
--         bound.
create or replace function _stored_by_task(queue_id bigint, queue text, bound integer)
returns table (
  task text, queued bigint, running bigint, retrying bigint, dead bigint, exact boolean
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
  clock constant timestamptz := _now();
  queue_ids constant bigint[] := _queue_ids(queue);
  has_letters constant boolean := exists (
    select from queue q where q.dead_letter_queue_id = queue_id);
begin
  -- 1. Queued and running jobs, from the same ranges of each lane as in queue_stats: due, future,
  -- and parked or suspended. Each range has its own bound.
  return query
  select x.task, count(*) filter (where not x.running), count(*) filter (where x.running),
    0::bigint, 0::bigint, sum(count(*)) over (partition by l.id, r.n) < bound
  from _queue_lanes(queue_id, clock) l
  cross join lateral (
    values
      (1, l.tail, clock),
      (2, clock + interval '1 microsecond', '294276-01-01Z'),
      (3, 'infinity', 'infinity')
  ) r (n, earliest, latest)
  cross join lateral (
    select _tracked_task(h.task) collate "C" as task, h.running
    from (
      select _task_of(j, has_letters) as task, coalesce(j.lease_until > clock, false) as running
      from _first_jobs(l.id, r.earliest, r.latest, bound) j
      offset 0  -- Otherwise each use in _tracked_task would fetch a dead letter's payload again.
    ) h
  ) x
  group by l.id, r.n, x.task;

  -- 2. Retrying jobs, as count_substates finds them. They also count as queued. This scan reaches
  -- its bound only if stage 1 did, so its rows need not report that.
  return query
  select x.task, 0::bigint, 0::bigint, count(*), 0::bigint, true
  from _scan_substates(array[_stored_by_task.queue_id], bound, waits => false) s
  cross join lateral (
    select _tracked_task(_task_of(j, has_letters)) collate "C" as task
    from job j where j.id = s.job_id offset 0
  ) x
  where s.substate = 'retrying'
  group by x.task;

  -- 3. The latest dead jobs, including those of dropped queues that had the same name.
  return query
  select x.task, 0::bigint, 0::bigint, 0::bigint, count(*), sum(count(*)) over () < bound
  from (
    select d.task
    from unnest(queue_ids) q (id)
    cross join lateral (
      select _tracked_task(r.headers -> 'task') collate "C" as task
      from dead_job r where r.queue_id = q.id order by r.dead_at desc limit bound
    ) d
    limit bound
  ) x
  group by x.task;
end
$$;
