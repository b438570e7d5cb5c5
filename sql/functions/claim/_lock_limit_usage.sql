-- _lock_limit_usage: returns the leases and recent starts that count toward a queue's limits. It
-- returns null if another claim holds the limit lock.
--
-- Locks:  tries _limit_lock_key, held until the transaction ends; the rows of jobs with an expired
--         lease (SKIP LOCKED).
-- Raises: nothing.
-- Notes:  The count is exact because every earlier claim ended before these statements began. A job
--         with an uncommitted ack, release or heartbeat counts as running. The row of an expired
--         lease is rewritten unchanged before its capacity is reused. A heartbeat that read the row
--         before the lease expired must then check it again, and cannot renew it.
--         If the queue has no throttle row, as after setting a limit, its jobs are scanned once.
--         That scan misses a claim that began before the limit and is still uncommitted.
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
  expired bigint[];
begin
  if not pg_try_advisory_xact_lock(_limit_lock_key(target.id)) then
    return null;
  end if;
  clock := _now();
  select * into state
  from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if not found then
    select coalesce(array_agg(j.id), '{}'), coalesce(array_agg(j.token), '{}')
    into state.job_ids, state.tokens
    from (
      select distinct l.id
      from lane l where l.id between _first_lane(target.id) and _last_lane(target.id)
    ) lane
    cross join lateral (
      select r.id, r.token
      from job r
      where r.lane_id = lane.id
        and r.lane_id > 0
        and r.run_at <= clock
        and r.lease_until is not null
    ) j;
  end if;

  -- test point: limit usage read
  with rewritten as (
    update job j
    set lease_until = j.lease_until
    where j.id = any (array(
      select x.id
      from job x
      where x.id = any (state.job_ids) and x.lease_until <= clock
      for update skip locked))
    returning j.id
  )
  select array_agg(w.id order by w.id) into expired from rewritten w;
  select coalesce(array_agg(r.id), '{}'), coalesce(array_agg(r.token), '{}')
  into state.job_ids, state.tokens
  from unnest(state.job_ids, state.tokens) r (id, token)
  cross join lateral (
    select from job j
    where j.id = r.id and j.token = r.token and j.lease_until is not null
    offset 0
  ) running
  where expired[width_bucket(r.id, expired)] is distinct from r.id;

  select coalesce(array_agg(s.until), '{}'), coalesce(array_agg(s.n), '{}')
  into state.counted_until, state.counted
  from (
    select c.until, sum(c.n)::integer as n
    from unnest(state.counted_until, state.counted) c (until, n)
    where c.until > clock
    group by c.until
  ) s;
  state.queue_id := target.id;
  return state;
end
$$;
