-- _sweep_queue: housekeeping of one queue, bounded: its lanes, its dead jobs past keep_dead, and
-- expired jobs of any queue.
--
-- Locks:  as _sweep_lane and _expire_jobs; dead rows, skipping those that others hold.
-- Raises: nothing.
-- Notes:  Claims sweep the lanes that had work since their last sweep, or that have leases which
--         ran out above their head; at most n jobs in each, n expired ones and n to purge. `whole`
--         is sweep's form: every lane, from its bottom, and jobs that wait for nobody. Dead jobs
--         that block their group stay until somebody has looked at it.
create or replace function _sweep_queue(
  queue_id bigint,
  n integer,
  whole boolean default false,
  out recovered bigint,
  out exhausted bigint,
  out late bigint,
  out expired bigint,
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
#variable_conflict use_column
declare
  target queue;
begin
  select * into recovered, exhausted, late from _sweep_lanes(queue_id, n, whole);
  expired := _expire_jobs(n, whole);

  select * into target
  from queue q where q.id = _sweep_queue.queue_id order by q.current desc, q.version desc limit 1;
  purged := _purge_dead_jobs(target, n) + _sweep_keys(queue_id, n, whole);

  if whole and target.current and exists (
    select from lane l
    where l.id between _first_lane(target.id) and _last_lane(target.id) and l.ordered)
  then
    perform _defer_group_unparks(target, n);
  end if;
  stranded := _retry_unparks(queue_id, n);
end
$$;

comment on function _sweep_queue is
  'Bounded housekeeping of one queue; answers counts per kind. Private.';
