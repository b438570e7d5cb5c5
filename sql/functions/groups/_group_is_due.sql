-- _group_is_due: returns whether the first unparked or queued job of a group is due in a lane.
create or replace function _group_is_due(
  queue_id bigint,
  key text,
  lane bigint,
  tail timestamptz,
  clock timestamptz
)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    select
    from (values (_turn_unparked()), (_turn_queued())) state (turn)
    where (
      select w.lane_id = lane from _waiting_in_group(queue_id, key, state.turn, tail, clock) w
      where w.run_at <= clock
      limit 1));
end
$$;
