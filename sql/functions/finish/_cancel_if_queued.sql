-- _cancel_if_queued: cancels a job that has just gained a successor, if it is back in its queue.
--
-- Locks:  the job's row (SKIP LOCKED); as _cancel_superseded.
-- Raises: nothing.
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
begin
  perform from job j where j.id = job_id and j.lease_until is null for update skip locked;
  if found then
    perform _cancel_superseded(array[job_id], null);
  end if;
end
$$;
