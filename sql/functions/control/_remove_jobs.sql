-- _remove_jobs: removes the jobs of a queue, of which nothing is kept; those that run only if
-- wanted.
--
-- Locks:  the rows, in the order of _subtree_ids; as _clean_up_jobs.
-- Raises: nothing.
-- Notes:  Their children elsewhere go on, as jobs without a parent.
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
  gone bigint[];
  linked bigint[];
  ends loose_end[];
begin
  with removed as (
    delete from job j
    where j.id = any (array(
      select x.id
      from job x
      where x.lane_id between _first_lane(_remove_jobs.queue_id) and _last_lane(_remove_jobs.queue_id)
        and x.lane_id > 0
        and (running or x.lease_until is null or x.lease_until <= clock)
      order by case when x.turn = _turn_parked_dependency() then -x.id end nulls first, x.id
      for update
    ))
    returning j.id, j.linked,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as loose
  )
  select array_agg(r.id order by r.id), array_agg(r.id) filter (where r.linked),
    array_agg(r.loose) filter (where (r.loose).job_id > 0)
  into gone, linked, ends
  from removed r;
  perform _clean_up_jobs('cancelled', ends, linked, gone);
  return coalesce(cardinality(gone), 0)::bigint;
end
$$;

comment on function _remove_jobs is 'Removes the jobs of a queue; answers how many. Private.';
