-- _sweep_dropped_queue: dead-letters up to n jobs of a dropped queue and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED); as _delete_queue_rows and _dead_letter_jobs.
-- Notes:  Such jobs come from producers that committed after drop_queue.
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
  ids := _jobs_within_budget('dropped', ids);
  -- This deletes the lanes too. If jobs remain, a later sweep restores them (_restore_queue_lanes).
  perform _delete_queue_rows(queue_id, n);
  return case when ids is null then 0 else _dead_letter_jobs(ids, 'queue dropped') end;
end
$$;
