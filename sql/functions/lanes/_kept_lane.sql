-- _kept_lane: returns the rows of a lane that cannot be removed before the transaction ends.
--
-- Locks:  none. The caller must already be registered as a producer of the lane, or hold one of its
--         jobs.
-- Notes:  Call it in FROM, where the planner inlines it, and call _add_lane if it returns no row.
--         The lane of priority 0 is never removed and needs no check.
--         Maintenance locks a lane's rows and then looks for producers; a producer registers and
--         then reads xmax. At least one of them sees the other. The age of the snapshot does not
--         matter, because xmax also shows later and uncommitted locks and deletions.
create or replace function _kept_lane(lane_id bigint)
returns setof lane
language sql
stable
as $$
  select * from lane l where l.id = _kept_lane.lane_id and l.xmax = 0
$$;
