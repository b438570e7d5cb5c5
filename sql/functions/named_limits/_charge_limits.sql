-- _charge_limits: records the result of a round of a claim in the named limits of its queue. It
-- charges those of `job_ids` that the round has leased, and gives the queue a place in the lines if
-- it has refused a job.
--
-- Locks:  as _append_limit_usage. The caller holds the locks of the limits.
create or replace function _charge_limits(
  queue_id bigint,
  limits text[],
  job_ids bigint[],
  refused_id bigint,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  previous limit_place;
  place limit_place;
  cost jsonb;
begin
  -- 1. Charge. The round has released the suspects that its worker may not hold, and those are
  -- free. Any start ends the queue's place.
  if job_ids is not null then
    perform _append_limit_usage(
      n.name, sum(_job_cost(j.cost, n.name))::bigint, queue_id, null, clock)
    from unnest(array(
      select x.headers -> 'cost' from job x where x.id = any (job_ids) and x.lease_until is not null
    )) j (cost)
    cross join unnest(limits) n (name)
    group by n.name;
  end if;
  if refused_id is null then
    return;
  end if;

  -- 2. Take or keep a place. It is in all lines, because the job needs all its limits at once.
  previous := _own_place(queue_id, limits, clock);
  select queue_id, j.id, 0::bigint, _priority_of(j.lane_id), coalesce(previous.since, clock), (
    select greatest(max(w.paused_until), max(w.fits_at), clock)
    from _limit_waits(queue_id, limits, refused_id, previous.since, clock) w)
  into place
  from job j where j.id = refused_id;
  -- An idle consumer polls, and usually finds the same job and nearly the same time.
  if ((place.job_id, place.priority) = (previous.job_id, previous.priority) and place.fits_at
    between previous.fits_at and previous.fits_at + case when isfinite(place.fits_at)
      then least((place.fits_at - clock) / 10, _place_timeout() / 2) else '0' end) is not true
  then
    cost := (select j.headers -> 'cost' from job j where j.id = refused_id);
    for i in 1..cardinality(limits) loop
      place.cost := _job_cost(cost, limits[i]);
      perform _append_limit_usage(limits[i], 0, queue_id, place, clock);
    end loop;
  end if;
end
$$;
