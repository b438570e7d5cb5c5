-- _try_lock_jobs: locks jobs without a subtransaction if it can, and returns whether it locked all.
--
-- Locks:  their rows (SKIP LOCKED).
-- Raises: nothing.
-- Notes:  Beyond 64 subtransactions, a transaction slows the visibility checks of other sessions.
--         Without one, however, _lock_jobs cannot release a part of the locks to avoid a deadlock.
--         For several jobs, this function therefore declines its first 8 calls in a transaction.
--         A transaction that makes more holds earlier locks that it cannot release either.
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
  counter constant text := _setting_name('declined_locks');
  declined constant integer := coalesce(nullif(current_setting(counter, true), '')::integer, 0);
begin
  if cardinality(ids) > 1 and declined < 8 then
    perform set_config(counter, (declined + 1)::text, true);
    return false;
  end if;
  return cardinality(ids) = cardinality(array(
    select j.id from job j where j.id = any (ids) for update skip locked));
end
$$;
