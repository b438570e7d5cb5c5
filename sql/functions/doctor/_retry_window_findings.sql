-- _retry_window_findings: returns doctor's findings about jobs that died under the default retry
-- settings.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Reads the last 100 dead jobs of each queue that still has these settings.
create or replace function _retry_window_findings()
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
  since constant timestamptz := _now() - interval '24 hours';
  usual constant queue := _reset_queue_settings(null, '{}');
begin
  return query
  select 'info', 'short retry window', format('queue "%s"', q.name),
    format('%s or more jobs have died in 24 hours after only seconds of retries, such as job %s',
      d.jobs, d.example),
    format('To outlast an outage, set retry_for on the task or the queue. For one day, run: '
      'select %I.alter_queue(%L, options => ''{"retry_for": "1 day"}'');', current_schema(), q.name)
  from queue q
  cross join lateral (
    select count(*) as jobs, max(j.id) as example
    from (
      select x.id, x.reason, x.attempt, x.max_attempts, x.retry_factor, x.retry_delay
      from dead_job x
      where x.queue_id = q.id and x.dead_at > since
      order by x.dead_at desc
      limit 100
    ) j
    where j.reason = 'max attempts exceeded' and j.attempt = usual.max_attempts
      and num_nonnulls(j.max_attempts, j.retry_factor, j.retry_delay) = 0
  ) d
  where q.current and d.jobs > 0
    and (q.max_attempts, q.retry_factor, q.retry_delay)
      = (usual.max_attempts, usual.retry_factor, usual.retry_delay)
  order by q.name;
end
$$;
