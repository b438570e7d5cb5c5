-- _long_running_jobs: returns the jobs of a queue that have run far longer than is usual, with one
-- row for each task. usual is the task's mean run time, or null if too few runs were reported.
--
-- Notes:  Without a usual time, the limit is the job's max_run_time, or else an hour.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _long_running_jobs(queue_id bigint, clock timestamptz)
returns table (task text, ids bigint[], duration interval, usual interval)
language sql
stable
as $$
  select t.task, array_agg(j.id order by j.duration desc, j.id), max(j.duration), u.mean
  from (
    select r.task, array_agg(r.id) as ids, array_agg(r.token) as tokens,
      array_agg(r.duration) as durations
    from _running_jobs(queue_id, _lane_sample_size(), clock - interval '1 minute', clock) r
    where r.duration > interval '1 minute'
    group by r.task
  ) t
  left join lateral (
    select _seconds(sum(m.run_seconds) / sum(m.runs)) as mean,
      _seconds(max(m.max_run_seconds)) as longest
    from generate_series(0, 60) ago
    cross join lateral (
      select * from task_minute x
      where x.minute = date_bin('1 minute', clock, 'epoch') - ago * interval '1 minute'
        and x.queue_id = _long_running_jobs.queue_id and x.task = t.task collate "C"
      offset 0
    ) m
    having sum(m.runs) >= 3
  ) u on true
  cross join lateral unnest(t.ids, t.tokens, t.durations) j (id, token, duration)
  where j.duration > coalesce(
    greatest(10 * u.mean, u.longest),
    (select r.max_run_time from run_limit r where r.job_id = j.id and r.token = j.token),
    interval '1 hour')
  group by t.task, u.mean
$$;
