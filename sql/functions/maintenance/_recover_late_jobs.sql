-- _recover_late_jobs: recovers up to n jobs that the ended producers in passed_producer have
-- committed below the heads of a queue, and returns their number.
--
-- Locks:  as _bucket_is_free; the rows of passed_producer and of the jobs (SKIP LOCKED); as
--         _requeue_late_jobs.
-- Notes:  _sweep_lane finds these jobs too, but it starts at the tail and pauses after a slow
--         search. This search starts at the producer's bucket and is not repeated, so it needs no
--         pause.
create or replace function _recover_late_jobs(queue_id bigint, n integer)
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
  lane record;
  bounds mark;
  late bigint[];
  total bigint := 0::bigint;
begin
  for lane in
    select ended.lane_id as id, min(ended.bucket) as since, array_agg(ended.ctid) as producers
    from (
      select p.ctid, p.lane_id, p.bucket
      from passed_producer p
      where p.lane_id between _first_lane(queue_id) and _last_lane(queue_id)
        and _bucket_is_free(p.lane_id, p.bucket)
      limit n
      for update skip locked
    ) ended
    group by ended.lane_id
    order by ended.lane_id desc
  loop
    -- The snapshots of these statements see the commits of the producers.
    bounds := _sweep_bounds(lane.id, clock);
    late := array(
      select j.id
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and j.run_at >= greatest(lane.since, bounds.tail)
        and (j.run_at, j.id) < (bounds.head, bounds.head_id)
        and j.lease_until is null
        -- Jobs past expires_at are left to _dead_letter_expired.
        and (j.expires_at is null or j.expires_at > clock)
      order by j.run_at, j.id
      limit n - total
      for update skip locked);
    if late <> '{}' then
      perform _requeue_late_jobs(lane.id, late);
      total := total + cardinality(late);
    end if;
    -- At the limit, the rows stay for the next call.
    exit when total = n;
    delete from passed_producer p where p.ctid = any (lane.producers);
  end loop;
  return total;
end
$$;
