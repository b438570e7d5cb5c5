-- _has_late_jobs: returns whether a producer that has ended has left a job below a head of a queue.
--
-- Locks:  as _bucket_is_free.
-- Notes:  Neither a claim nor _first_due_at sees such a job until _recover_late_jobs has run.
create or replace function _has_late_jobs(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    select
    from passed_producer p
    cross join _watermark(p.lane_id) m
    where p.lane_id between _first_lane(queue_id) and _last_lane(queue_id)
      -- Beside an open producer, each call would scan all jobs that have finished since its start.
      and case when _bucket_is_free(p.lane_id, p.bucket) then exists (
        select from job j
        where j.lane_id = p.lane_id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (greatest(p.bucket, m.tail), 0)
          and (j.run_at, j.id) < (m.head, m.head_id)
          and j.lease_until is null
        offset 0) end);
end
$$;
