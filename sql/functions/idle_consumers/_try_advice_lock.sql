-- _try_advice_lock: replaces the lock that the session keeps for wait_advice with this one, unless
-- another session holds it. Returns whether it took the lock.
--
-- Locks:  tries that lock exclusively, and keeps it after the transaction.
-- Notes:  A session thus keeps at most one such lock, whichever of its calls roll back.
create or replace function _try_advice_lock(key bigint)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  is_taken boolean;
begin
  -- The shared lock stops other sessions here while this one reads pg_locks. An exclusive lock
  -- would be indistinguishable from one that the session already holds.
  if not (_lock_is_free(key) and pg_try_advisory_lock_shared(key)) then
    return false;
  end if;
  is_taken := _release_advice_lock() and pg_try_advisory_lock(key);
  perform pg_advisory_unlock_shared(key);
  return is_taken;
end
$$;
