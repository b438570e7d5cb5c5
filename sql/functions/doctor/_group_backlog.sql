-- _group_backlog: returns when the waiting jobs of a group became due, for its first n jobs in each
-- state. Running, scheduled and suspended jobs do not count.
--
-- Notes:  It skips at most 100 jobs that do not count in each state.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _group_backlog(
  queue_id bigint,
  key text,
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns table (since timestamptz)
language sql
stable
as $$
  select w.since
  from (
    values (_turn_queued(), tail), (_turn_unparked(), '-infinity'),
      (_turn_parked_group(), '-infinity')
  ) state (turn, since)
  cross join lateral (
    select x.since
    from (
      select j.id, j.run_at, coalesce(j.resume_at, j.run_at) as since
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
        and coalesce(j.resume_at, j.run_at) between state.since and clock
      order by coalesce(j.resume_at, j.run_at), j.id
      limit n + 100
    ) x
    where state.turn = _turn_parked_group() or x.run_at <= clock
      or (select * from _is_postponed(queue_id, key, x.run_at, x.id))
    limit n
  ) w
  union all (
    select x.since
    from (
      select j.id, j.run_at, j.lease_until, coalesce(j.resume_at, j.run_at) as since
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
      limit n + 100
    ) x
    where x.lease_until is null
      and (x.run_at <= clock or (select * from _is_postponed(queue_id, key, x.run_at, x.id)))
    limit n)
$$;
