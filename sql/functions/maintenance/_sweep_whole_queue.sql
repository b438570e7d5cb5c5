-- _sweep_whole_queue: runs the steps that sweep and sweep_queue share for one queue, and returns
-- the counts of _sweep_queue.
--
-- Locks:  as _remove_drained_lanes, _advance_heads and _sweep_queue; tries table queue if the
--         queue's pause has reached its end.
create or replace function _sweep_whole_queue(
  queue_id bigint,
  n integer,
  out recovered bigint,
  out exhausted bigint,
  out late bigint,
  out purged bigint,
  out stranded bigint
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if _pause_end(queue_id) <= _now() then
    -- A sweep does not wait for a change of queues. A later one removes the ended pause.
    if _try_lock_queue_table() then
      with ended as (
        delete from queue_pause p
        where p.queue_id = _sweep_whole_queue.queue_id and p.until <= _now()
        returning p.queue_id
      )
      update queue q set paused = false where q.id = (select e.queue_id from ended e) and q.current;
    end if;
  end if;
  perform _restore_queue_lanes(queue_id);
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  -- The heads move first, because the sweep scans below them.
  perform _advance_heads(queue_id);
  select s.recovered, s.exhausted, s.late, s.purged, s.stranded
  into recovered, exhausted, late, purged, stranded
  from _sweep_queue(queue_id, n, whole => true) s;
end
$$;
