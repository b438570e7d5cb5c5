-- _slowly_failing_jobs: returns the running and retrying jobs that keep failing after long
-- attempts. run_time is that of the last failed attempt, and duration is the time since the first.
--
-- Notes:  Only failed attempts are judged, so a job is returned both during and between attempts.
--         Attempts that were killed after announce_stop do not count as failed.
create or replace function _slowly_failing_jobs(clock timestamptz)
returns table (
  queue text,
  task text,
  job_id bigint,
  failures integer,
  run_time interval,
  duration interval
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
  max_errors constant integer := 5000;
  min_run_time constant interval := interval '1 second';
  errors bigint;
  candidates bigint[];
begin
  -- The error histories lead to a retry even if it waits in the middle of a backlog. Their index
  -- rules out the many jobs that have failed only once or twice.
  select count(*), array_agg(distinct e.job_id) filter (where e.number >= _failure_threshold())
  into errors, candidates
  from (
    select x.job_id, x.number from job_error x
    order by x.job_id desc, x.number desc limit max_errors
  ) e;

  -- Many histories, such as those of dead jobs, must not hide the jobs that run now or next.
  if errors = max_errors then
    candidates := candidates || array(
      select j.id
      from queue q
      cross join _queue_lanes(q.id, clock) l
      cross join lateral (values (l.tail, clock), (clock, '294276-01-01Z')) r (earliest, latest)
      cross join _first_jobs(l.id, r.earliest, r.latest, _lane_sample_size()) j
      where q.current and _failed_runs(j.id, j.attempt, j.last_error) >= _failure_threshold());
  end if;

  return query
  with slow_task as materialized (
    select distinct m.queue_id, m.task from task_minute m
    where m.minute <= clock and _mean_failed_seconds(m) >= date_part('epoch', min_run_time)
  ), slow as materialized (
    select j.id, j.lane_id, _tracked_task(j.headers -> 'task') as task,
      j.lease_until is not null as has_lease, counted.failures, last_run.run_time
    from job j
    cross join lateral (
      select _failed_runs(j.id, j.attempt, j.last_error) - (j.lease_until is not null)::integer
      -- In an outage, thousands of jobs fail quickly. Skip those for which _last_failed_run has no
      -- evidence of a long attempt, before their histories are read.
      where j.lease_until is not null
        or (_queue_of(j.lane_id), _tracked_task(j.headers -> 'task') collate "C")
          in (select t.queue_id, t.task from slow_task t)
        or exists (select from attempt_start a where a.job_id = j.id offset 0)
      offset 0
    ) ended (runs)
    cross join lateral (
      select ended.runs - count(*)::integer from stopped_attempt a
      where a.job_id = j.id
        -- Earlier entries precede a redrive.
        and a.number > (select max(e.number) from job_error e where e.job_id = a.job_id)
          - ended.runs
    ) counted (failures)
    cross join lateral (
      select * from _last_failed_run(j, clock) where counted.failures >= _failure_threshold()
      offset 0
    ) last_run
    where j.id = any (candidates)
      -- A suspended or parked job cannot take a slot.
      and j.run_at < 'infinity'
      -- The jobs of an outbox have their own finding.
      and not _is_outbox_job(j.max_attempts, j.headers)
      and (last_run.run_time >= interval '1 minute'
        -- Shorter attempts also occupy a slot most of the time if the backoff is shorter still.
        -- A release moves run_at, so the wait before the attempt counts as well as the one after.
        or last_run.run_time >= min_run_time
          and (j.run_at <= last_run.failed_at + last_run.run_time
            or last_run.failed_at <= last_run.previous_failed_at + 2 * last_run.run_time))
  )
  select q.name collate "default", nullif(s.task, ''), s.id, s.failures, s.run_time,
    -- The history can begin with failures from before a redrive.
    clock - (select min(f.failed_at) from _latest_failures(s.id, s.failures) f)
  from slow s
  cross join lateral (
    select v.name from queue v
    where v.id = _queue_of(s.lane_id) and v.current and not _is_paused(v.id, v.paused) offset 0) q
  -- A job can have reached a sleep or a wait since it failed.
  where s.has_lease or _substate(s.id, clock) = 'retrying';
end
$$;
