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
    -- Each call counts the unparked jobs, so their number needs a bound.
    vacant := max_unparked;
  else
    select limits.slots - count(*) into vacant
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_holds_slot()
      and j.run_at >= _queue_tail(target.id, clock);
  end if;

  -- The count stops at the number of vacant slots, because a backlog can consist of unparked jobs.
  with first_unparked as (
    select coalesce(j.resume_at, j.run_at) as due, j.id
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_unparked()
      and j.run_at <= clock
    order by coalesce(j.resume_at, j.run_at), j.id
    limit greatest(vacant, 0)
  ), first_parked as (
    select coalesce(p.resume_at, p.run_at) as due, p.id
    from job p
    where _queue_of(p.lane_id) = target.id
      and p.group_key = _free_slots.group_key
      and p.turn = _turn_parked_group()
      and (p.expires_at is null or p.expires_at > clock)
    order by coalesce(p.resume_at, p.run_at), p.id
    limit 1
  )
  select count(*) into unparked
  from first_unparked u
  -- A job that follows a parked one takes no slot, because it cannot start first. That happens
  -- when _hold_group parks a retried job after it has postponed a later one.
  where ((u.due, u.id) > (select f.due, f.id from first_parked f)) is not true;

  -- The allowance is the number of starts that the group's rate permits, or null without a rate.
  return least(vacant, limits.allowance) - unparked;
end
$$;
