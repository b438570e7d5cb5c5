-- _wake_groups: lets the postponed and parked jobs of a group continue after a change of limits.
-- If `key` is null, it does so for all groups of the queue.
--
-- Locks:  the queue's parking lock, exclusive, which callers normally hold already; as
--         _wake_postponed_jobs and _unpark_group_jobs.
-- Notes:  Every claim that has parked jobs under the old limits has ended, or has recorded their
--         group in passed_over. The next claim holds a group again if it is still paused or
--         exhausted.
create or replace function _wake_groups(target queue, key text)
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
  clock timestamptz;
  woke boolean;
begin
  -- test point: wake groups lock
  perform pg_advisory_xact_lock(_group_limits_lock_key(target.id));
  clock := _now();
  woke := _wake_postponed_jobs(target.id, key, clock);
  if key is null then
    perform _defer_group_unparks(target);
  elsif _free_slots(target, key) > 0
    -- A held group that was full has no postponed job. A claim must meet it to postpone one.
    or not woke and (select l.held_until is not null from _group_limits(target, key, clock) l)
  then
    perform _unpark_group_jobs(array[_slot_item(target.id, key)]);
  end if;
  perform _notify_if_idle(target.id);
end
$$;
