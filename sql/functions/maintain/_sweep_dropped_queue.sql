-- _sweep_dropped_queue: ends jobs whose queue was dropped while their producer was still open.
--
-- Locks:  rows of at most n jobs, skipping those that others hold; as _dead_letter_jobs.
-- Raises: nothing.
create or replace function _sweep_dropped_queue(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[];
begin
  select array_agg(x.id) into ids
  from (
    select j.id
    from job j
    where j.lane_id between _first_lane(_sweep_dropped_queue.queue_id)
        and _last_lane(_sweep_dropped_queue.queue_id)
      and j.lane_id > 0
    limit n
    for update skip locked
  ) x;
  return case when ids is null then 0 else _dead_letter_jobs(ids, 'queue dropped') end;
end
$$;

comment on function _sweep_dropped_queue is
  'Ends jobs of a dropped queue as dead; answers how many. Private.';
