-- _limited_until: returns when rate_limit, max_running and a queue's named limits next allow a
-- start, if no lease is settled or renewed. It is null or in the past if they allow one now.
--
-- Locks:  none, so that it never makes a concurrent claim return empty.
-- Notes:  Leases can exceed a max_running that was lowered, so they are counted from the last.
--         A new limit has no throttle row until the next claim; the due jobs are scanned instead.
create or replace function _limited_until(target queue)
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  retry_delay constant interval := interval '50 ms';
  clock constant timestamptz := _now();
  limits constant text[] := (select * from _queue_limits(target.id));
  place limit_place;
  paused_until timestamptz;
  fits_at timestamptz;
  used throttle;
  lease_ends timestamptz[];
begin
  if limits is not null then
    place := _own_place(target.id, limits, clock);
    if place.job_id is null then
      -- The queue is in no line, so only a pause delays it. This saves a claim the costly estimate.
      select max(l.paused_until) into paused_until
      from unnest(limits) n (name), _limit_state(n.name, clock) l;
    else
      select max(w.paused_until), max(w.fits_at) into paused_until, fits_at
      from _limit_waits(target.id, limits, place.job_id, place.since, clock) w;
      -- The time in the place is outdated if a limit or the line has changed since the queue's last
      -- claim. If the job now fits later, a claim must renew the place before it times out.
      fits_at := least(coalesce(fits_at, clock), place.fits_at + _place_timeout() / 2);
      -- The last claim found a limit locked, or gave way to a higher priority. Without a time, a
      -- consumer may back off until the place is lost.
      if fits_at <= clock then
        fits_at := clock + retry_delay;
      end if;
    end if;
  end if;
  select * into used from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if found then
    lease_ends := array(
      select j.lease_until from job j
      where j.id = any (used.job_ids) and j.lease_until > clock
      order by 1 desc);
  elsif target.max_running is not null then
    lease_ends := array(
      select unnest(array(
        select j.lease_until from job j
        where j.lane_id = l.id and j.lane_id > 0 and j.run_at <= clock and j.lease_until > clock))
      from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
      group by l.id
      order by 1 desc);
  end if;
  return greatest(lease_ends[target.max_running], (select * from _rate_limited_until(target, used)),
    paused_until, fits_at);
end
$$;
