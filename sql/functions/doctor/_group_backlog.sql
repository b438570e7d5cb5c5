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
  select w.group_position
  from (values (_turn_queued()), (_turn_unparked()), (_turn_parked_group())) state (turn)
  cross join lateral (
    select x.group_position
    from (select * from _waiting_in_group(queue_id, key, state.turn, tail, clock) limit n + 100) x
    where state.turn = _turn_parked_group() or x.run_at <= clock
      or (select * from _is_postponed(queue_id, key, x.run_at, x.id))
    limit n
  ) w
  union all (
    select x.group_position
    from (select * from _holders_in_group(queue_id, key, tail) limit n + 100) x
    where x.lease_until is null
      and (x.run_at <= clock or (select * from _is_postponed(queue_id, key, x.run_at, x.id)))
    limit n)
$$;
