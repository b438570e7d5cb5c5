-- _explain_limits: returns which of max_running and rate_limit a queue has reached.
--
-- Notes:  Follows _lock_limit_usage. Between setting a limit and the next successful claim there is
--         no throttle row, and the leases are sought among the first jobs of each lane.
create or replace function _explain_limits(target queue, clock timestamptz)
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
  state throttle;
begin
  select * into state from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if not found and target.max_running is not null then
    select array_agg(j.id), array_agg(j.token) into state.job_ids, state.tokens
    from _queue_lanes(target.id, clock) l
    cross join _first_jobs(l.id, l.tail, clock, target.max_running::bigint + 1000) j
    where j.lease_until is not null;
  end if;

  return query
  select 'max running',
    format('the queue has %s running, and max_running is %s', count(*), target.max_running),
    min(r.id), null::timestamptz
  from unnest(state.job_ids, state.tokens) r (id, token)
  cross join lateral (
    select from job j where j.id = r.id and j.token = r.token and j.lease_until > clock offset 0
  ) running
  having count(*) >= target.max_running;

  return query
  select 'rate limit',
    format('the queue has reached its rate_limit of %s per %s',
      target.rate_limit, target.rate_interval),
    null::bigint, r.ends_at
  from _rate_limited_until(target, state) r (ends_at)
  where r.ends_at > clock;
end
$$;
