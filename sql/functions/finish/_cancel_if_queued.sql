-- _cancel_if_queued: applies _cancel_superseded to a job that has just gained a successor, if the
-- job has no lease. It repeats this for the predecessor of each job that it cancels.
--
-- Locks:  the job rows (SKIP LOCKED); as _cancel_superseded.
-- Notes:  An attempt that ends while the producer's transaction is open cannot see the successor.
--         A job that is skipped runs once more, and its successor waits.
create or replace function _cancel_if_queued(job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  predecessor_id bigint;
begin
  loop
    select _predecessor_of(j.id, _queue_of(j.lane_id), j.dedup_key) into predecessor_id
    from job j where j.id = job_id and j.lease_until is null
    for update skip locked;
    exit when not found;
    exit when cardinality(_cancel_superseded(array[job_id], null)) = 0;
    job_id := predecessor_id;
  end loop;
end
$$;
