-- _retry_findings: returns doctor's findings about queues whose jobs keep failing.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  It examines the given jobs, so that it needs no scan besides that of _job_findings.
--         A busy queue usually has a few jobs that always fail, so its threshold is higher. The
--         jobs of an outbox have their own finding.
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
    format('%s or more jobs have failed 3 or more times, such as job %s', f.jobs, f.example),
    format('Fix the cause, then promote the jobs. To count them by error, run: '
      'select * from %I.count_retrying_by_error(%L);',
      current_schema(), jsonb_build_object('queue', q.name))
  from (
    select _queue_of(j.lane_id) as queue_id, count(*) as jobs, min(j.id) as example
    from job j
    where j.id = any (ids) and j.attempt >= 3
      and (j.max_attempts = 2147483647 and j.headers ? 'queue') is not true
      and case when _may_have_substate(j, clock) then _substate(j.id, clock) = 'retrying' end
    group by 1
  ) f
  cross join lateral (
    select v.name from queue v where v.id = f.queue_id and v.current and not v.paused offset 0) q
  where f.jobs >= 20 or f.jobs >= 3 and 100 > (
    select coalesce(sum(m.completed), 0)
    from generate_series(0, 14) ago
    cross join lateral (
      select x.completed from queue_minute x
      where x.minute = date_bin('1 minute', clock, 'epoch') - ago * interval '1 minute'
        and x.queue_id = f.queue_id
      offset 0) m)
  order by q.name;
end
$$;
