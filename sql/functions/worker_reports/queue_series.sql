-- queue_series: returns the time series of one queue or of all queues, without gaps.
--
-- Raises: JQ001 no such queue; 22023 for an invalid period or step.
create or replace function queue_series(
  queue text default null,
  period interval default '1 hour',
  step interval default '1 minute'
)
returns table (
  start_at timestamptz,
  completed bigint,
  retried bigint,
  dead bigint,
  backlog bigint,
  oldest_ready interval,
  avg_wait interval,
  max_wait interval,
  avg_run interval,
  max_run interval
)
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
  this_minute constant timestamptz := date_bin('1 minute', _now(), 'epoch');
  minutes constant numeric := extract(epoch from period) / 60;
  step_minutes constant numeric := extract(epoch from step) / 60;
  target_id bigint;
  first_minute timestamptz;
begin
  if (minutes between 1 and 1440 and step_minutes between 1 and 1440
    and minutes % 1 = 0 and step_minutes % 1 = 0) is not true
  then
    raise exception 'period and step must be whole minutes from 1 minute to 24 hours'
      using errcode = '22023', detail = format('period = %s, step = %s', period, step);
  end if;
  if queue is not null then
    target_id := (_find_queue(queue)).id;
  end if;
  first_minute := this_minute - _fixed_interval(period) + interval '1 minute';
  return query
  -- 1. Combine the rows that concurrent writers added for one queue and minute. Counts add up, but
  -- a backlog is a sample, so the total is the sum of each queue's largest.
  with per_queue as (
    select g.minute, sum(m.completed) as completed, sum(m.retried) as retried, sum(m.dead) as dead,
      sum(max(m.backlog)) over (partition by g.minute) as total_backlog,
      max(m.oldest_ready) as oldest_ready,
      sum(m.waits) as waits, sum(m.wait_seconds) as waited, max(m.max_wait_seconds) as max_wait,
      sum(m.runs) as runs, sum(m.run_seconds) as ran, max(m.max_run_seconds) as max_run
    from generate_series(first_minute, this_minute, '1 minute') g (minute)
    -- The outer join keeps the minutes without rows. `offset 0` keeps index lookups for each
    -- minute.
    left join lateral (
      -- The row of queue 0 makes the backlog of a sampled minute 0 instead of null.
      select * from queue_minute r where r.minute = g.minute and r.queue_id = 0
      union all
      select * from queue_minute r
      where r.minute = g.minute
        and r.queue_id between coalesce(target_id, 1) and coalesce(target_id, 9223372036854775807)
      offset 0
    ) m on true
    group by g.minute, m.queue_id
  )
  -- 2. Combine the queues and minutes of each step.
  select date_bin(_fixed_interval(step), p.minute, first_minute),
    coalesce(sum(p.completed), 0)::bigint,
    coalesce(sum(p.retried), 0)::bigint,
    coalesce(sum(p.dead), 0)::bigint,
    max(p.total_backlog)::bigint,
    max(p.oldest_ready),
    _seconds(sum(p.waited) / nullif(sum(p.waits), 0)),
    _seconds(max(p.max_wait) filter (where p.waits > 0)),
    _seconds(sum(p.ran) / nullif(sum(p.runs), 0)),
    _seconds(max(p.max_run) filter (where p.runs > 0))
  from per_queue p
  group by 1
  order by 1;
end
$$;

comment on function queue_series is $comment$
Returns the throughput, backlog and latency of a queue over time.

The result has one row for each step of the period, oldest first. The counts and times come from
`report_worker`, and maintenance adds expired leases and expired jobs.

`dead` includes dead letters, and omits jobs that die because of another job. A wait lasts from
`run_at` to the claim, and a run is one handler call. A Python worker samples the waits of claims of
16 or more jobs. A killed worker loses the counts since its last report.

`backlog` and `oldest_ready` are the largest samples of the step. `backlog` counts the ready jobs,
up to 100,000 per queue and priority. `report_worker` and `sweep` take one sample per minute, and
`backlog` is null if neither was called.

Arguments:
  queue: The name of the queue. Null combines all queues.
  period: The length of the series, which ends with the current minute. Whole minutes, from 1 minute
    to 24 hours.
  step: The time that each row covers. Whole minutes, from 1 minute to 24 hours.

Errors: JQ001, 22023.

Example:
  select start_at, completed, dead, backlog
  from pgq_sql.queue_series(queue => 'emails', period => '1 hour', step => '10 minutes');
$comment$;
