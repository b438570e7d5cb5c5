-- _waiting_in_group: returns the jobs of a group that hold no slot, in the order of the group.
--
-- Notes:  The index job_line sorts each value of `turn` separately, so a call reads one `state`.
--         It omits the jobs whose position is after `due_by`, which may be infinity. A job can have
--         an earlier position and still not be due, for example if it is suspended.
--         The planner inlines this function, so the caller's settings apply.
--         Its conditions and LIMIT reach the index scan. FOR UPDATE does not, so the functions that
--         park and unpark jobs write the scan out.
create or replace function _waiting_in_group(
  queue_id bigint,
  key text,
  state integer,
  tail timestamptz,
  due_by timestamptz
)
returns table (
  ctid tid,
  id bigint,
  group_position timestamptz,
  lane_id bigint,
  run_at timestamptz,
  expires_at timestamptz,
  started boolean,
  unevaluated boolean
)
language sql
stable
as $$
  select j.ctid, j.id, _group_position(j), j.lane_id, j.run_at, j.expires_at, _has_started(j.token),
    _needs_evaluation(j.linked, j.children)
  from job j
  where _queue_of(j.lane_id) = queue_id
    and j.group_key = key
    and j.turn = state
    and j.turn <> _turn_holds_slot()  -- The predicate of job_line.
    -- Starting at the queue's tail skips the index entries of finished jobs. Only queued jobs are
    -- known to lie above it, because the others keep their position when their run_at changes.
    and _group_position(j) >= case state when _turn_queued() then tail else '-infinity' end
    and _group_position(j) <= due_by
  order by _group_position(j), j.id
$$;
