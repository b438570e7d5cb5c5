-- _expired_leases_past_head: returns the expired leases among the first n jobs from a lane's head.
-- A null head means the start of the lane. Round robin can add up to 10 * n others.
create or replace function _expired_leases_past_head(
  lane_id bigint,
  head timestamptz,
  head_id bigint,
  n integer
)
returns bigint[]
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
  -- The head stops at the first unclaimed job. While an open transaction locks that row, claims
  -- skip it, so their jobs lie just above the head.
  near constant bigint[] := array(
    select x.id
    from (select * from _due_in_lane(lane_id, head, head_id, clock) limit n) x
    where x.lease_until <= clock);
begin
  -- Round robin claims jobs at any distance from the head. In a lane that has used it, the index of
  -- slot holders finds their leases.
  perform from group_cursor c
  where c.lane_id = _expired_leases_past_head.lane_id order by c.step desc limit 1;
  if not found then
    return near;
  end if;
  return near || array(
    select h.id
    from job h
    where _queue_of(h.lane_id) = _queue_of(_expired_leases_past_head.lane_id)
      and h.group_key is not null
      and h.turn = _turn_holds_slot()
      and h.lane_id = _expired_leases_past_head.lane_id
      and (h.run_at, h.id)
        >= (coalesce(head, '-infinity'), coalesce(_expired_leases_past_head.head_id, 0))
      -- The index can test this, so the holders that wait for a retry are not fetched.
      and h.run_at <= clock
      and h.lease_until <= clock
    limit 10::bigint * n);
end
$$;
