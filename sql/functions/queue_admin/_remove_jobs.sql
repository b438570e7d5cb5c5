-- _remove_jobs: deletes the jobs of a queue without history, and returns the count. Running jobs
-- are deleted only if `running` is true.
--
-- Locks:  the rows, in the order of _subtree_ids; as _clean_up_jobs; their rows of imported_job.
-- Notes:  Their children in other queues continue without a parent.
create or replace function _remove_jobs(queue_id bigint, running boolean)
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
  clock constant timestamptz := _now();
  ids bigint[];
  linked bigint[];
  items loose_end[];
begin
  ids := array(
    select x.id
    from job x
    where x.lane_id between _first_lane(_remove_jobs.queue_id) and _last_lane(_remove_jobs.queue_id)
      and x.lane_id > 0
      and (running or x.lease_until is null or x.lease_until <= clock)
    order by case when x.turn = _turn_parked_dependency() then -x.id end nulls first, x.id
    for update);
  perform _notify_running(ids) where running;
  with removed as (
    delete from job j
    where j.id = any (ids)
    returning j.id, j.linked,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  )
  select array_agg(r.id order by r.id), array_agg(r.id) filter (where r.linked),
    array_agg(r.item) filter (where (r.item).job_id > 0)
  into ids, linked, items
  from removed r;
  perform _clean_up_jobs('cancelled', items, linked, ids);
  -- An import can now restore these jobs.
  delete from imported_job i where i.job_id = any (ids);
  return coalesce(cardinality(ids), 0)::bigint;
end
$$;
