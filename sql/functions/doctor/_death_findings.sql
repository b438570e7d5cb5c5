-- _death_findings: returns doctor's findings about jobs that died of expired leases.
--
-- Notes:  Reads the last 100 dead jobs of each queue.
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
begin
  return query
  -- A job that outlasts its lease can die before anyone looks. It then harms no worker, so the
  -- severity is lower than in _crash_findings.
  select 'info', 'job keeps crashing', format('queue "%s"', q.name),
    format('%s or more jobs have died of a crash in 24 hours, such as job %s',
      count(*), max(j.id)),
    _expired_lease_hint() || 'A job may have done its work, so check before you redrive it. '
      || _listing_hint(jsonb_build_object(
        'queue', q.name, 'state', 'dead', 'ids', array_agg(j.id order by j.id)))
  from queue q
  cross join lateral (
    select x.id, x.reason, x.error, x.attempt
    from dead_job x
    where x.queue_id = q.id and x.dead_at > since
    order by x.dead_at desc
    limit 100
  ) j
  where q.current and j.reason in ('max attempts exceeded', 'max crashes reached')
    -- Only its error shows that a dead job's lease expired. _expiry_errors and _fatal_crash_error
    -- write these errors.
    and (j.error = _expiry_error() or starts_with(j.error, 'max_crashes reached: '))
    and j.attempt >= _crashes_until_isolated()
  group by q.name
  order by q.name;
end
$$;
