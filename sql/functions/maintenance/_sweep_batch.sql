-- _sweep_batch: sweeps a queue for a claim, and returns whether a task stopped at its limit.
--
-- Locks:  as _park_group_backlog, _remove_drained_lanes, _sweep_queue, _sweep_errors and
--         _sweep_external_ids.
-- Raises: nothing.
-- Notes:  First parks a group backlog that stalls the head, since it would hide expired leases.
--         The unpark of a locked job is deferred again, so that task continues only if it shrinks
--         or has too many rows to count.
--         Errors, run limits and external ids are not indexed by queue, so it checks at most
--         100 of each. A session does so once a minute, because the scan passes all deleted rows
--         that a held snapshot can see.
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
  errors_swept constant text := _setting_name('errors_swept');
  this_minute constant text := floor(date_part('epoch', _now()) / 60)::bigint::text;
  target queue;
  batch constant integer := least(n, 100);
begin
  if _head_is_stalled(queue_id, _now()) then
    select * into target from queue q where q.id = _sweep_batch.queue_id and q.current;
    perform _park_group_backlog(target, 100);
  end if;
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  -- test point: maintenance sweep
  perform _sweep_queue(queue_id, n);
  if current_setting(errors_swept, true) is distinct from this_minute then
    if (_budget_left('shared')).n = 0 then
      return true;
    end if;
    perform _spend_budget('shared', batch);
    if _sweep_side_rows(batch) then
      return true;
    end if;
    perform set_config(errors_swept, this_minute, false);
  end if;
  if deferred > n then
    if deferred = most_counted or deferred > _count_deferred_unparks(queue_id, deferred) then
      return true;
    end if;
  end if;
  return _budget_is_spent();
end
$$;
