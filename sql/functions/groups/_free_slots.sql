-- _free_slots: returns the number of a group's slots not taken by holders or due unparked jobs. It
-- returns 0 while a dead job blocks the group.
--
-- Locks:  none.
-- Raises: nothing.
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
  clock constant timestamptz := _now();
begin
  if exists (
    select from dead_job d
    where d.queue_id = target.id and d.group_key = _free_slots.group_key and d.blocks)
  then
    return 0::bigint;
  end if;
  return target.group_limit - (
    select count(*)
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_holds_slot()
      and j.run_at >= _queue_tail(target.id, clock)
  ) - (
    select count(*)
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_unparked()
      and j.run_at <= clock
  );
end
$$;
