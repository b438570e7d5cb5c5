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
    from (values (_turn_unparked(), '-infinity'), (_turn_queued(), tail)) state (turn, since)
    where (
      select j.lane_id = lane
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
        and coalesce(j.resume_at, j.run_at) between state.since and clock
        and j.run_at <= clock
      order by coalesce(j.resume_at, j.run_at), j.id
      limit 1));
end
$$;
