-- _sweep_whole_queue: runs the steps that sweep and sweep_queue share for one queue, and returns
-- the counts of _sweep_queue.
--
-- Locks:  as _remove_drained_lanes, _advance_watermarks and _sweep_queue.
-- Raises: nothing.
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
as $$
begin
  perform _restore_queue_lanes(queue_id);
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  perform _advance_watermarks(queue_id);
  select s.recovered, s.exhausted, s.late, s.purged, s.stranded
  into recovered, exhausted, late, purged, stranded
  from _sweep_queue(queue_id, n, whole => true) s;
end
$$;
