-- _retry_findings: returns doctor's findings about queues whose jobs keep failing.
--
-- Notes:  It examines the given jobs, which _job_findings has found, and adds those of _outage.
create or replace function _retry_findings(ids bigint[])
returns table (severity text, finding text, subject text, detail text, hint text)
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
  minutes constant integer := 15;
begin
  return query
  with retrying as (
    select j.id, _queue_of(j.lane_id) as queue_id,
      _failed_runs(j.id, j.attempt, j.last_error) >= _failure_threshold() as keeps_failing
    from job j
    where j.id = any (ids)
      -- The jobs of an outbox have their own finding.
      and not _is_outbox_job(j.max_attempts, j.headers)
      -- A job is not at fault if its lease expired in an announced stop or a reported outage.
      and not ((j.lease_until is not null or _may_be_suspect(j.last_error))
        and _is_stop_announced(j.id, j.token))
      -- CASE makes the cheap test run first.
      and case when _may_have_substate(j, clock) then _substate(j.id, clock) = 'retrying' end
  ), failing as (
    select r.queue_id, count(*) filter (where r.keeps_failing) as jobs,
      coalesce(min(r.id) filter (where r.keeps_failing), min(r.id)) as example
    from retrying r
    group by r.queue_id
  )
  select 'warning', 'jobs keep failing', format('queue "%s"', q.name),
    case when outage.jobs is not null
      then format('%s or more jobs are failing and none has succeeded for %s or more, such as '
        'job %s', outage.jobs, date_trunc('second', outage.duration), outage.example)
      when failing.jobs > 0
      then format('%s or more jobs have failed %s or more times, such as job %s',
        failing.jobs, _failure_threshold(), failing.example)
      else format('%s attempts have failed in %s minutes and none has succeeded, such as job %s',
        recent.retried, minutes, failing.example)
    end,
    format('Fix the cause, then promote the jobs. To count them by error, run: '
      'select * from %I.count_retrying_by_error(%L);',
      current_schema(), jsonb_build_object('queue', q.name))
  from queue q
  left join failing on failing.queue_id = q.id
  left join lateral _outage(q, clock) outage on true
  left join lateral (
    select * from _recent_outcomes(q.id, minutes, clock) where failing.jobs is not null offset 0
  ) recent on true
  where q.current and not _is_paused(q.id, q.paused) and case
    when outage.jobs is not null then true
    -- Behind a backlog, a job can wait for hours for its second attempt. If nothing succeeds, the
    -- failures that workers have reported therefore count too.
    when recent.completed = 0 then recent.retried >= 20 or failing.jobs >= 1
      -- The successes beside a job that has just begun to fail may not have been reported yet.
      and ((select min(e.failed_at) from job_error e where e.job_id = failing.example)
        > (select * from _reported_until(q.name))) is not true
    when recent.completed < 100 then failing.jobs >= 3
    -- A busy queue usually has a few jobs that always fail.
    else failing.jobs >= 20
  end
  order by q.name;
end
$$;
