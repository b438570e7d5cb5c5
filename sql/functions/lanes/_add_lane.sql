-- _add_lane: inserts a lane unless it exists with the given flags.
--
-- Locks:  as _register_producer. The caller must already be registered as a producer of the lane,
--         or hold one of its jobs. Concurrent producers may insert the same lane twice.
-- Notes:  A row whose xmax is not 0 may be removed before the transaction ends, so it does not
--         count. Maintenance locks a lane's rows and then looks for producers; a producer registers
--         and then reads xmax. At least one of them sees the other. The age of the snapshot does
--         not matter, because xmax also shows later and uncommitted locks and deletions.
--         The lane of priority 0 is never removed, so it needs a call only for its flags.
create or replace function _add_lane(
  lane_id bigint,
  ordered boolean default false,
  linked boolean default false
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
begin
  insert into lane (id, ordered, linked)
  select lane_id, _add_lane.ordered, _add_lane.linked
  where not exists (
    select from lane l
    where l.id = lane_id
      and l.xmax = 0
      and (l.ordered or not _add_lane.ordered)
      and (l.linked or not _add_lane.linked));
  -- Other sessions do not see a new lane before the commit, so idle consumers would miss this
  -- producer. They do test the lane of priority 0, which every queue has.
  if found and _priority_of(lane_id) <> 0 then
    perform _register_producer(_lane_id(_queue_of(lane_id)));
  end if;
end
$$;
