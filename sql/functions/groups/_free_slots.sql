-- _free_slots: returns the number of a group's slots not taken by holders or due unparked jobs. It
-- returns 0 while the group is paused, exhausted or blocked by a dead job.
--
-- Notes:  Callers use this to decide how many jobs to unpark. It can be negative.
create or replace function _free_slots(target queue, group_key text)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_unparked constant bigint := 250::bigint;
  clock constant timestamptz := _now();
  limits record;
  vacant bigint;
  unparked bigint;
begin
  select l.slots, l.allowance into limits from _group_limits(target, group_key, clock) l;
  if limits.allowance = 0 or exists (
    select from dead_job d
    where d.queue_id = target.id and d.group_key = _free_slots.group_key and d.blocks)
  then
    return 0::bigint;
  end if;

  if limits.slots = unlimited() then
    -- Without group limits, no claim unparks further jobs. So _unpark_group_jobs must try all,
    -- and leave the rest to maintenance.
    if not exists (select from group_setting s where s.queue_id = target.id)
      and limits.allowance is null
    then
      return unlimited()::bigint;
    end if;
    -- Each call counts the unparked jobs, so their number needs a bound.
    vacant := max_unparked;
  else
    select limits.slots - count(*) into vacant
    from _holders_in_group(target.id, group_key, _queue_tail(target.id, clock)) h
    where limits.slots = 1 or h.run_at <= clock;
  end if;

  -- The count stops at the number of vacant slots, because a backlog can consist of unparked jobs.
  -- A job that follows a parked one takes no slot, because it cannot start first. That happens when
  -- _hold_group parks a retried job after it has postponed a later one, or a tenant an urgent job.
  with first_unparked as (
    select case when limits.slots > 1 then -w.lane_id else 0 end as rank, w.group_position, w.id
    from _waiting_in_group(target.id, group_key, _turn_unparked(), null, 'infinity') w
    where w.run_at <= clock
    limit greatest(vacant, 0)
  ), first_parked as (
    (
      select 0, w.group_position, w.id
      from _waiting_in_group(target.id, group_key, _turn_parked_group(), null, 'infinity') w
      where limits.slots = 1 and (w.expires_at is null or w.expires_at > clock)
      limit 1
    )
    union all
    select -p.lane_id, p.group_position, p.id
    from _first_parked(target.id, group_key, 1, clock) p
    where limits.slots > 1
  )
  select count(*) into unparked
  from first_unparked u
  where ((u.rank, u.group_position, u.id) > (select * from first_parked f)) is not true;

  -- The allowance is the number of starts that the group's rate permits, or null without a rate.
  return least(vacant, limits.allowance) - unparked;
end
$$;
