-- _sweep_batch: sweeps a queue for a claim, and returns whether a task stopped at its limit.
--
-- Locks:  as _park_blocked_groups, _remove_drained_lanes, _sweep_queue, _sweep_side_rows and
--         _trim_unswept_history.
create or replace function _sweep_batch(queue_id bigint, n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  most_counted constant bigint := 10::bigint * n;
  deferred constant bigint := _count_deferred_unparks(queue_id, most_counted);
  clock constant timestamptz := _now();
  max_side_rows constant integer := least(n, 100);
  target queue;
  writes bigint;
begin
  -- A group's backlog that stalls the head would hide the expired leases behind it.
  if _head_is_stalled(queue_id, _now()) then
    select * into target from queue q where q.id = _sweep_batch.queue_id and q.current;
    writes := _job_writes();
    perform _park_blocked_groups(target, 100, write_limit => writes + (_budget_left('parking')).n);
    perform _spend_budget('parking', _job_writes() - writes);
  end if;
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  -- test point: maintenance sweep
  perform _sweep_queue(queue_id, n);

  -- Side rows and expired history are not indexed by queue. A session checks them only once a
  -- minute, because the scan passes all deleted rows that a held snapshot can see.
  if not _side_rows_are_swept(clock) then
    if (_budget_left('shared')).n = 0 then
      return true;
    end if;
    perform _spend_budget('shared', max_side_rows);
    -- Unlike OR, the array runs both tasks.
    if true = any (array[_sweep_side_rows(max_side_rows), _trim_unswept_history(clock)]) then
      return true;
    end if;
    perform _record_side_row_sweep(clock);
  end if;

  -- The unpark of a locked job is deferred again. That task therefore continues only if it has too
  -- many rows to count, if their number has fallen, or if a few rows had many jobs to unpark.
  if deferred > n then
    if deferred = most_counted or deferred > _count_deferred_unparks(queue_id, deferred) then
      return true;
    end if;
  elsif deferred between 1 and n - 1 and (_budget_left('unparks')).n = 0 then
    return true;
  end if;
  return _budget_is_spent();
end
$$;
