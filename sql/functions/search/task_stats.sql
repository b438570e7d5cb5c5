-- task_stats: returns the job counts and the recent activity of each task, at a bounded cost.
--
-- Raises: JQ001 no such queue; 22023 for an invalid period; as _check_bound.
create or replace function task_stats(
  queue text default null,
  period interval default '1 hour',
  bound integer default 1000
)
returns setof task_state
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  this_minute constant timestamptz := date_bin('1 minute', clock, 'epoch');
  minutes constant numeric := extract(epoch from period) / 60;
  first_id bigint := 1::bigint;
  last_id bigint := 9223372036854775807;
begin
  if (minutes between 1 and 60 and minutes % 1 = 0) is not true then
    raise exception 'period must be whole minutes from 1 minute to 1 hour'
      using errcode = '22023', detail = format('period = %s', period);
  end if;
  perform _check_bound(bound);
  if task_stats.queue is not null then
    first_id := (_find_queue(task_stats.queue)).id;
    last_id := first_id;
  end if;
  return query
  with figures as (
    select q.id as queue_id, s.task collate "C" as task, s.queued, s.running, s.retrying, s.dead,
      s.exact, 0 as completed, 0 as failed, 0 as runs, 0 as ran, null as max_run
    from queue q
    cross join lateral _stored_by_task(q.id, q.name, bound) s
    where q.id between first_id and last_id and q.current
    union all
    select m.queue_id, m.task, 0, 0, 0, 0, true, m.completed, m.failed, m.runs, m.run_seconds,
      case when m.runs > 0 then m.max_run_seconds end
    from generate_series(0, minutes::integer - 1) g (age)
    cross join lateral (
      select * from task_minute r
      where r.minute = this_minute - g.age * interval '1 minute'
        and r.queue_id between first_id and last_id
      offset 0
    ) m
    union all
    select q.id, r.task, 0, 0, 0, 0, true, 0, 0, 0, 0, date_part('epoch', r.duration)
    from queue q
    cross join lateral _running_jobs(q.id, least(bound, 1000), clock, clock) r
    where q.id between first_id and last_id and q.current
  ),
  tasks as (
    select f.queue_id, f.task, sum(f.running) as running,
      -- A retrying job can have been found beyond the bound.
      greatest(sum(f.queued), sum(f.retrying)) as queued,
      sum(f.retrying) as retrying, sum(f.dead) as dead, sum(f.completed) as completed,
      sum(f.failed) as failed, sum(f.runs) as runs, sum(f.ran) as ran, max(f.max_run) as max_run,
      bool_and(bool_and(f.exact)) over (partition by f.queue_id) as exact,
      row_number() over (
        partition by f.queue_id
        order by f.task = '', sum(f.retrying + f.dead + f.failed) desc,
          sum(f.queued + f.running + f.completed) desc, f.task) as position
    from figures f
    group by f.queue_id, f.task
  )
  select q.name::text, case when t.position <= _max_tasks() then nullif(t.task, '') end,
    sum(t.queued)::bigint, sum(t.running)::bigint, sum(t.retrying)::bigint, sum(t.dead)::bigint,
    bool_and(t.exact), sum(t.completed)::bigint, sum(t.failed)::bigint,
    _seconds(sum(t.ran) / nullif(sum(t.runs), 0)),
    case when sum(t.runs) > 0 then _seconds(max(t.max_run)) end
  from tasks t
  cross join lateral (select v.name from queue v where v.id = t.queue_id and v.current offset 0) q
  group by 1, 2
  order by 1, 2;
end
$$;

comment on function task_stats is $comment$
Returns the job counts and the recent activity of each task, ordered by queue and task.

A job's task is its header `task`. Each queue has rows for up to 200 tasks, those with the most
failures and then the most jobs. One row with a null `task` sums its other jobs, including those
whose task name is missing or has more than 200 characters.

`queued`, `running`, `retrying` and `dead` count the stored jobs. A dead letter is a live job of its
dead-letter queue.

`completed`, `failed`, `avg_run` and `max_run` come from `report_worker`, and cover the period.
`failed` counts the attempts that a worker retried or dead-lettered, and omits expired leases. The
times are those of handler calls. A batch is one call for each task in it. Both are null if no call
was reported. Otherwise `max_run` includes the running jobs, up to 1,000 of each priority.

Arguments:
  queue: The name of the queue. Null means all queues.
  period: The time that the reported figures cover, which ends with the current minute. Whole
    minutes, from 1 minute to 1 hour.
  bound: How many jobs to read, as in `queue_stats`. At least 1. At this limit, `exact` is false in
    the rows of the queue, their counts of stored jobs are lower bounds, and tasks can be missing.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', headers => '{"task": "send"}');
  select queued, dead from pgq_sql.task_stats('emails') where task = 'send';
  -- 1 | 0
$comment$;
