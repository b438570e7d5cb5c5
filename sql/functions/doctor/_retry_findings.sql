-- _retry_findings: returns doctor's findings about queues whose jobs keep failing.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  It examines the given jobs, so that it needs no scan besides those of _job_findings.
--         A busy queue usually has a few jobs that always fail, so its threshold is higher. Behind
--         a backlog, a job can wait for hours for its second attempt, so the reports of workers
--         count too. The jobs of an outbox have their own finding.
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
begin
  return query
  select 'warning', 'jobs keep failing', format('queue "%s"', q.name),
    case when f.repeated > 0
      then format('%s or more jobs have failed 3 or more times, such as job %s',
        f.repeated, f.example)
      else format('%s attempts have failed in 15 minutes and none has succeeded, such as job %s',
        r.retried, f.example)
    end,
    format('Fix the cause, then promote the jobs. To count them by error, run: '
      'select * from %I.count_retrying_by_error(%L);',
      current_schema(), jsonb_build_object('queue', q.name))
  from (
    select _queue_of(j.lane_id) as queue_id, count(*) filter (where j.attempt >= 3) as repeated,
      coalesce(min(j.id) filter (where j.attempt >= 3), min(j.id)) as example
    from job j
    where j.id = any (ids)
      and (j.max_attempts = 2147483647 and j.headers ? 'queue') is not true
      and case when _may_have_substate(j, clock) then _substate(j.id, clock) = 'retrying' end
    group by 1
  ) f
  cross join lateral (
    select v.name from queue v
    where v.id = f.queue_id and v.current and not _is_paused(v.id, v.paused) offset 0) q
  cross join lateral (
    select coalesce(sum(m.completed), 0) as completed, sum(m.retried) as retried
    from generate_series(0, 14) ago
    cross join lateral (
      select x.completed, x.retried from queue_minute x
      where x.minute = date_bin('1 minute', clock, 'epoch') - ago * interval '1 minute'
        and x.queue_id = f.queue_id
      offset 0) m
  ) r
  where f.repeated >= case when r.completed = 0 then 1 when r.completed < 100 then 3 else 20 end
    or r.completed = 0 and r.retried >= 20
  order by q.name;
end
$$;
