-- _last_failed_run: returns the times of a job's last two failures, and for how long the last
-- failed attempt ran. It returns no row unless both are recorded. run_time is null if unknown.
--
-- Notes:  A failure stores no run time. The time is exact if a heartbeat has stored the attempt's
--         start. Otherwise it is a low estimate from the workers' reports of the last hour.
--         An attempt that was killed after announce_stop is never the last failure. It can be the
--         previous one, which only bounds the start of the last.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _last_failed_run(j job, clock timestamptz)
returns table (previous_failed_at timestamptz, failed_at timestamptz, run_time interval)
language sql
stable
as $$
  select failure.previous, failure.latest, coalesce(
    (select failure.latest - s.started_at
      from (select * from attempt_start x where x.job_id = j.id order by x.token desc limit 5) s
      where s.started_at >= failure.previous and s.started_at < failure.latest
        -- Workers may have claimed and released a due job since the failure. A scheduled job has
        -- another token only if that run was snoozed, or a later one was.
        and (s.token = j.token or j.run_at <= clock)
      order by s.token desc
      limit 1),
    (select least(
        _seconds(max(m.seconds)),
        failure.latest - failure.previous,
        -- An attempt without a heartbeat ended within its first lease. Once the job runs again,
        -- a missing start proves nothing, because a sweep may have deleted it.
        case when j.lease_until is null then coalesce(j.visibility_timeout,
          (select q.visibility_timeout from queue q where q.version = j.settings)) end)
      -- A report can arrive in the next minute. Until it does, the previous failure stands in.
      from (
        values (failure.previous), (failure.previous + interval '1 minute'),
          (failure.latest), (failure.latest + interval '1 minute')
      ) report (sent_at)
      cross join lateral (
        select greatest(
          _mean_failed_seconds(x),
          -- Quick successes make that bound useless. The longest run then counts as this job's if
          -- its current attempt is long, and has taken twice the highest possible mean of those.
          (select x.max_run_seconds from _attempt_start(j) s
            where x.completed > 0 and clock - s.started_at
              >= _seconds(greatest(60, 2 * x.run_seconds / nullif(x.completed, 0)))),
          0) as seconds
        from task_minute x
        where x.minute = date_bin('1 minute', report.sent_at, 'epoch')
          and x.queue_id = _queue_of(j.lane_id)
          and x.task = _tracked_task(j.headers -> 'task') collate "C"
          and x.failed > 0
        offset 0
      ) m
      having count(*) > 0))
  from (
    select min(e.failed_at) as previous, max(e.failed_at) as latest
    from (
      select x.failed_at from job_error x
      where x.job_id = j.id and x.number <= (select f.number from _latest_failures(j.id, 1) f)
      order by x.number desc
      limit 2
    ) e
    having count(e.failed_at) = 2
  ) failure
  offset 0
$$;
