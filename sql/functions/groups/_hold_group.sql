-- _hold_group: takes the due jobs of a paused or exhausted group out of the claims' scan, and
-- returns whether there were any. It handles up to n queued and n unparked jobs.
--
-- Locks:  as _try_share_limits; the job rows (SKIP LOCKED); as _register_job_lanes. The caller
--         holds the group lock.
-- Notes:  The passing of time unparks nothing. One job therefore stays in its lane, postponed until
--         the group can continue, and the others are parked behind it. It is flagged as awaited, so
--         that removing it unparks the next. Idle consumers find its time in next_run_at.
--         A sequence keeps its holders, which are postponed too, so that no other job
--         starts between their attempts. The holders of other groups are parked.
--         A job is postponed by at most an hour, because run_at must be finite.
create or replace function _hold_group(target queue, key text, n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  changing boolean;
  clock timestamptz;
  tail timestamptz;
  limits record;
  holders bigint[];
  postponed bigint[] := '{}'::bigint[];
  first record;
  waiting bigint;
  had_parked boolean;
  parked boolean;
  until timestamptz;
begin
  -- test point: hold group lock
  changing := not _try_share_limits(target.id);
  clock := _now();
  tail := _queue_tail(target.id, clock);
  select l.slots, l.held_until into limits
  from queue q
  cross join lateral _group_limits(q, key, clock) l
  where q.id = target.id and q.current;
  if limits.held_until is null then
    return false;
  end if;

  holders := array(
    select j.id from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = key
      and j.turn = _turn_holds_slot()
      and j.run_at between tail and clock
      and j.lease_until is null
    limit n
    for update skip locked);
  if limits.slots = 1 then
    postponed := holders;
    holders := '{}';
  end if;
  had_parked := (select * from _has_parked_jobs(target.id, key));
  parked := _park_group_jobs(target, key, holders, n, tail, clock);

  if (parked or had_parked) and postponed = '{}' then
    -- Claims meet the group in the lane of its postponed job, so that must be a tenant's first.
    select p.id, p.lane_id into first
    from _first_parked(target.id, key, 1, clock) p where limits.slots > 1;
    select j.id into waiting
    from postponed_job p
    cross join lateral (
      select x.id from job x
      where x.id = p.job_id and x.run_at = p.run_at and x.group_key = key and x.awaited
        and (x.lane_id < first.lane_id) is not true
      for no key update skip locked
    ) j
    where p.queue_id = target.id and p.group_key = key and p.run_at > clock
    limit 1;
    if waiting is null then
      postponed := array(
        select j.id from job j where j.id = first.id and j.turn + 0 = _turn_parked_group()
        for update skip locked);
    end if;
    -- If that job is locked, the oldest one that is not takes its place, as in a sequence.
    if waiting is null and postponed = '{}' then
      postponed := array(
        select j.id from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = key
          and j.turn = _turn_parked_group()
          and (j.expires_at is null or j.expires_at > clock)
        order by _group_position(j), j.id
        limit 1
        for update skip locked);
    elsif waiting is not null and not had_parked then
      -- A deleter with an older snapshot must fail with 40001 instead of missing the parked jobs.
      update job j set awaited = true where j.id = waiting;
    end if;
  end if;

  if postponed <> '{}' then
    until := greatest(
      least(limits.held_until, clock + interval '1 hour'), _register_job_lanes(postponed));
    -- test point: postpone group
    update job j
    set resume_at = _group_position(j),
      run_at = until,
      turn = case when j.turn = _turn_holds_slot() then j.turn else _turn_unparked() end,
      awaited = true
    where j.id = any (postponed);
    insert into postponed_job (queue_id, group_key, run_at, job_id)
    select target.id, key, until, unnest(postponed)
    on conflict do nothing;
    -- Another consumer may be asleep until a later time.
    perform _notify_of_jobs(target.id, can_start => false);
  elsif not parked then
    return false;
  end if;
  if changing then
    insert into passed_over (queue_id, group_key) values (target.id, key);
  end if;
  perform _record_progress(target.id);
  return true;
end
$$;
