-- _step_findings: returns doctor's findings about queues whose steps keep using their own attempts.
--
-- Notes:  Such a job is not `retrying`, so _retry_findings omits it. This function examines the
--         given jobs, so that it needs no scan besides those of _job_findings.
create or replace function _step_findings(ids bigint[])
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
  most_listed constant integer := 20;
begin
  return query
  select 'warning', 'steps keep failing', format('queue "%s"', q.name),
    format('%s or more jobs have a step that has failed %s or more times, such as job %s',
      cardinality(failing.jobs), _failure_threshold(), failing.jobs[1]),
    'Fix the cause before the steps have used their attempts. '
      || _listing_hint(jsonb_build_object('ids', failing.jobs[1:most_listed]))
  from (
    select _queue_of(j.lane_id) as queue_id, array_agg(j.id order by j.id) as jobs
    from job j
    where j.id = any (ids)
      and exists (
        select from step_failure f
        where f.job_id = j.id and f.depth = 0
          and not f.is_final and f.attempts >= _failure_threshold()
          -- A step that has succeeded since keeps its row.
          and not exists (
            select from job_step s
            where s.job_id = f.job_id and s.depth = 0 and not s.is_signal and s.name = f.name
            offset 0)
        offset 0)
    group by 1
  ) failing
  cross join lateral (
    select v.name from queue v
    where v.id = failing.queue_id and v.current and not _is_paused(v.id, v.paused) offset 0) q
  order by q.name;
end
$$;
