-- _explain_named_limits: returns the named limits that hold a queue's jobs.
--
-- Notes:  It describes the job with which the queue waits in line, because no later job passes that
--         one. If there is none, it describes `job_id`, which can be null.
create or replace function _explain_named_limits(queue_id bigint, job_id bigint, clock timestamptz)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  limits constant text[] := (select * from _queue_limits(queue_id));
  place limit_place;
  next_id bigint;
begin
  if limits is null then
    return;
  end if;
  place := _own_place(queue_id, limits, clock);
  next_id := coalesce(place.job_id, job_id);
  return query
  select v.reason, format('limit "%s" of %s per %s %s', w.name, w.amount, w.per, v.state),
    v.blocking_job_id, nullif(v.until, 'infinity')
  from _limit_waits(queue_id, limits, next_id, place.since, clock) w
  cross join lateral (
    values
      ('limit paused', 'is paused', null, w.paused_until),
      ('named limit',
        format('has no room for job %s, which costs %s: %s is used', next_id, w.cost, w.used)
          || case when w.reserved > 0 then format(', and other queues wait for %s', w.reserved)
            else '' end,
        nullif(next_id, job_id), w.fits_at)
  ) v (reason, state, blocking_job_id, until)
  where v.until > clock
  order by v.until desc, w.name;
end
$$;
