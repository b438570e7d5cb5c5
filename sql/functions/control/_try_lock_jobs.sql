-- _try_lock_jobs: locks jobs without a subtransaction if it can, and returns whether it locked all.
--
-- Locks:  their rows (SKIP LOCKED).
-- Notes:  Beyond 64 subtransactions, a transaction slows the visibility checks of other sessions.
create or replace function _try_lock_jobs(ids bigint[])
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_declined constant integer := 8;
begin
  -- Without a subtransaction, _lock_jobs cannot release a part of the locks to avoid a deadlock, so
  -- the first calls for several jobs are declined. A transaction that makes more calls holds
  -- earlier locks that it cannot release either.
  if cardinality(ids) > 1 and _declined_locks() < max_declined then
    perform _count_declined_lock();
    return false;
  end if;
  return cardinality(ids) = cardinality(array(
    select j.id from job j where j.id = any (ids) for update skip locked));
end
$$;
