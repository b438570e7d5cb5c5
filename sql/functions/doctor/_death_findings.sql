-- _death_findings: returns doctor's findings about jobs that died of expired leases, or under the
-- default retry settings.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Reads the last 100 dead jobs of each queue, once for both findings.
create or replace function _death_findings()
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
  with exhausted as materialized (
    select q.id as queue_id, q.name, j.id, j.attempt, _ended_by_lease(j.error) as ended_by_lease,
      num_nonnulls(j.max_attempts, j.retry_factor, j.retry_delay) = 0
        and (q.max_attempts, q.retry_factor, q.retry_delay)
          = (usual.max_attempts, usual.retry_factor, usual.retry_delay) as has_default_retries
    from queue q
    cross join lateral (
      select x.id, x.reason, x.error, x.attempt, x.max_attempts, x.retry_factor, x.retry_delay
      from dead_job x
      where x.queue_id = q.id and x.dead_at > since
      order by x.dead_at desc
      limit 100
    ) j
    where q.current and j.reason = 'max attempts exceeded'
  )
  -- A job that outlasts its lease can die before anyone looks. It then harms no worker, so the
  -- severity is lower than in _crash_findings.
  (select 'info', 'job keeps crashing', format('queue "%s"', e.name),
    format('%s or more jobs have died of a crash in 24 hours, such as job %s',
      count(*), max(e.id)),
    _expired_lease_hint() || 'A job may have done its work, so check before you redrive it. '
      || _listing_hint(jsonb_build_object(
        'queue', e.name, 'state', 'dead', 'ids', array_agg(e.id order by e.id)))
  from exhausted e
  where e.ended_by_lease = 'expiry' and e.attempt >= _crashes_until_isolated()
  group by e.name
  order by e.name)
  union all
  (select 'info', 'short retry window', format('queue "%s"', e.name),
    format('%s or more jobs have died in 24 hours after only seconds of retries, such as job %s',
      count(*), max(e.id)),
    format('If an outage caused the errors, set retry_for on the task or the queue. A job that '
      'always fails or exceeds max_run_time then also gets more attempts. For one day, run: '
      'select %I.alter_queue(%L, options => %L);', current_schema(), e.name,
      jsonb_build_object('retry_for', '1 day') || case
        when exists (
          select from queue_option o where o.queue_id = e.queue_id and o.name = 'max_crashes'
          offset 0)
        then '{}'
        -- A job whose leases expire must not run more often than before.
        else jsonb_build_object('max_crashes', usual.max_attempts)
      end)
  from exhausted e
  where e.has_default_retries and e.attempt = usual.max_attempts
    -- A job that outlasts its lease does so in every attempt, and retry_for would add more.
    and e.ended_by_lease is null
  group by e.queue_id, e.name
  order by e.name);
end
$$;
