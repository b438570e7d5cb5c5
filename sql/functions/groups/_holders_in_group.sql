-- _holders_in_group: returns the jobs that hold a slot of a group, whether they are running or
-- between attempts.
--
-- Notes:  Starting at the queue's tail skips the entries of finished jobs in the index job_place.
--         That index can order the holders by run_at, but not by their position.
--         The planner inlines this function, so the caller's settings apply.
--         FOR UPDATE does not reach the scan, so _hold_group writes it out.
create or replace function _holders_in_group(queue_id bigint, key text, tail timestamptz)
returns table (
  ctid tid,
  id bigint,
  group_position timestamptz,
  lane_id bigint,
  run_at timestamptz,
  lease_until timestamptz,
  started boolean,
  unevaluated boolean
)
language sql
stable
as $$
  select j.ctid, j.id, _group_position(j), j.lane_id, j.run_at, j.lease_until,
    _has_started(j.token), _needs_evaluation(j.linked, j.children)
  from job j
  where _queue_of(j.lane_id) = queue_id
    and j.group_key = key
    and j.turn = _turn_holds_slot()
    and j.run_at >= tail
$$;
