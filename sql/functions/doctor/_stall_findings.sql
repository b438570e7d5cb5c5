-- _stall_findings: returns doctor's findings about backlogs behind groups, long-running jobs,
-- failing jobs that hold groups or slots, and schedules that skip their ticks.
create or replace function _stall_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'warning', 'backlog behind group', format('queue "%s"', q.name),
    format('%s or more jobs wait for a slot, the first for %s; most are in group "%s"%s',
      g.jobs, date_trunc('second', g.duration), left(g.key, 200),
      coalesce(a.cause, ', whose group_limit is ' || nullif(l.slots, unlimited()))
    ) collate "default",
    case when exists (select from _outage(q, clock))
      then 'The jobs that hold the slots are failing. Fix the cause, and the others will follow.'
      else coalesce(a.hint, 'Check the job that holds the group''s slot. Raise the group''s limit '
        'with set_group_limits, or pause the group with pause_group and then cancel its jobs.')
    end || ' ' || _listing_hint(jsonb_build_object('queue', q.name, 'group_key', g.key))
  from queue q, _group_stall(q, clock) g, _group_limits(q, g.key, clock) l
  -- The condition on g keeps the planner from computing the advice for every queue.
  cross join lateral (select * from _backlog_advice(q.id, clock) where g.jobs > 0 offset 0) a
  where q.current and not _is_paused(q.id, q.paused)
  order by q.name;

  return query
  select 'warning', 'failing job holds group', format('queue "%s"', q.name),
    concat(
      format('job %s has held group "%s" for %s',
        h.job_id, left(h.key, 200), date_trunc('second', h.duration)),
      '; failing jobs hold ' || nullif(h.groups, 1) || ' or more groups'),
    'The group waits until the job succeeds or dies. Fix the cause and promote the job, or end it '
      'with dead_letter_job. '
      || _listing_hint(jsonb_build_object('queue', q.name, 'ids', array[h.job_id]))
  from queue q
  cross join lateral (
    select g.*, count(*) over () as groups from _held_groups(q, clock) g
    order by g.duration desc, g.job_id
    limit 1
  ) h
  where q.current
  order by q.name;

  return query
  select 'warning', 'long-running job', format('queue "%s"', q.name),
    concat(format('job %s has run for %s', r.ids[1], date_trunc('second', r.duration)),
      ', and ' || nullif(cardinality(r.ids) - 1, 0) || ' more for too long',
      '; task "' || nullif(r.task, '') || '"',
      '; a run usually takes ' || round(extract(epoch from r.usual), 3) || ' s'),
    'If the handler is blocked, cancel the job or restart its worker. Set max_run_time to limit '
      'later attempts. ' || _listing_hint(
        jsonb_build_object('queue', q.name, 'state', 'running', 'ids', r.ids[1:100]))
  from queue q, _long_running_jobs(q.id, clock) r
  where q.current
  order by q.name, r.task;

  return query
  select 'warning', 'failing jobs hold slots', format('queue "%s"', f.queue),
    concat(
      format('%s or more jobs have failed %s or more times, such as job %s; attempts take up to %s',
        cardinality(f.ids), f.failures, f.ids[1], date_trunc('second', f.run_time)),
      '; task "' || f.task || '"'),
    'To free the slots, pause the queue, suspend the jobs when their attempts have ended, and '
      'resume the queue. Resume the jobs after you have fixed the cause. '
      || _listing_hint(jsonb_build_object('queue', f.queue, 'ids', f.ids[1:100]))
  from (
    select j.queue, j.task, array_agg(j.job_id order by j.job_id) as ids,
      min(j.failures) as failures, max(j.run_time) as run_time
    from _slowly_failing_jobs(clock) j
    group by j.queue, j.task
  ) f
  order by f.queue collate "C", f.task;

  return query
  select 'warning', 'schedule skips ticks', format('schedule "%s"', s.name),
    format('it has enqueued no job for %s, because %s', date_trunc('second', s.duration),
      coalesce('its job ' || j.id || ' is unfinished', 'an earlier job was unfinished')),
    'Finish or cancel that job, or give the schedule a longer interval. '
      || _listing_hint(jsonb_strip_nulls(
        jsonb_build_object('queue', s.queue, 'ids', j.ids)))
  from _skipping_schedules(clock) s
  left join lateral (
    select x.id, array[x.id] as ids from job x where x.id = s.last_job_id offset 0
  ) j on true
  order by s.name;
end
$$;
