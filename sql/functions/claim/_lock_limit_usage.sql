-- _lock_limit_usage: returns the leases and recent starts that count toward a queue's limits. It
-- returns null if another claim holds the limit lock.
--
-- Locks:  tries _limit_lock_key, held until the transaction ends; the rows of jobs with an expired
--         lease (SKIP LOCKED).
-- Notes:  The count is exact because every earlier claim ended before these statements began. A job
--         with an uncommitted ack, release or heartbeat counts as running.
create or replace function _lock_limit_usage(target queue)
returns throttle
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz;
  state throttle;
begin
  if not pg_try_advisory_xact_lock(_limit_lock_key(target.id)) then
    return null;
  end if;
  clock := _now();
  select * into state
  from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  -- A queue has no throttle row after a limit is set, so its jobs are scanned once. The scan misses
  -- a claim that began before the limit and is still uncommitted.
  if not found then
    select coalesce(array_agg(j.id), '{}'), coalesce(array_agg(j.token), '{}')
    into state.job_ids, state.tokens
    from _queue_lanes(target.id, clock) l
    cross join _due_in_lane(l.id, null, null, clock) j
    where j.lease_until is not null;
    -- The claim may lease nothing, and the next one must not scan the backlog again.
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted)
    values (target.id, state.job_ids, state.tokens, '{}', '{}')
    returning seq into state.seq;
  end if;

  -- A job with an expired lease gets a new token before its capacity is reused, so that no
  -- heartbeat can renew the lease, whatever time it has read. The attempt's deadline, its start,
  -- the count of crashes and an exemption from it pass to the new token.
  -- test point: limit usage read
  with revoked as (
    update job j
    set token = j.token + 1
    where j.id = any (array(
      select x.id
      from job x
      where x.id = any (state.job_ids)
        and x.lease_until <= clock
        and x.token = state.tokens[array_position(state.job_ids, x.id)]
      for update skip locked))
    returning j.id, j.token, _carry_crash_count(j.id, j.token - 1), (
      select _record_start(j.id, j.token, s.started_at)
      from attempt_start s where s.job_id = j.id and s.token = j.token - 1)
  ), still_exempt as (
    insert into stopping_lease (job_id, token)
    select v.id, case when s.token > 0 then v.token else -v.token end
    from revoked v
    cross join lateral (
      select e.token from stopping_lease e
      where e.job_id = v.id and e.token in (v.token - 1, 1 - v.token)
      offset 0
    ) s
    on conflict do nothing
  )
  insert into run_limit (job_id, token, max_run_time, deadline, sweep_at)
  select v.id, v.token, d.max_run_time, d.deadline, d.sweep_at
  from revoked v
  cross join lateral (
    select * from run_limit l where l.job_id = v.id and l.token = v.token - 1 offset 0
  ) d
  on conflict do nothing;
  select coalesce(array_agg(r.id), '{}'), coalesce(array_agg(r.token), '{}')
  into state.job_ids, state.tokens
  from unnest(state.job_ids, state.tokens) r (id, token)
  cross join lateral (
    select from job j
    where j.id = r.id and j.token = r.token and j.lease_until is not null
    offset 0
  ) running;

  -- The starts count for the current rate_interval, even if they were recorded under another.
  state.counted_for := coalesce(state.counted_for, target.rate_interval);
  select coalesce(array_agg(s.at - state.counted_for + target.rate_interval), '{}'),
    coalesce(array_agg(s.n::integer), '{}'), target.rate_interval
  into state.counted_until, state.counted, state.counted_for
  from _recent_starts(
    state.counted_until, state.counted, target.rate_interval, clock + state.counted_for) s;
  state.queue_id := target.id;
  return state;
end
$$;
