-- _sweep_history: removes history that expired before today (UTC), and returns the number of days
-- removed.
--
-- Locks:  each truncated partition, exclusively, until the transaction ends; as
--         _delete_expired_history.
-- Notes:  Readers of history wait for that lock, so the truncations come last, and only sweep calls
--         this: a claim may be part of a long transaction.
--         Overlapping readers can keep a partition locked forever. If the lock is not granted
--         in 20 ms, one batch of rows is deleted instead, and the next call tries the lock again.
create or replace function _sweep_history()
returns bigint
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  today constant date := (_now() at time zone 'UTC')::date;
  expired regclass[] := '{}'::regclass[];
  part regclass;
  days daterange;
  removed bigint := 0::bigint;
  holds_lock boolean := false;
  is_in_use boolean := false;
begin
  -- The read locks of concurrent sweeps would prevent each other's truncations.
  if not _try_history_lock() then
    return removed;
  end if;
  for part in
    select i.inhrelid::regclass from pg_inherits i
    where i.inhparent = 'done_job_expiring'::regclass
  loop
    begin
      days := _expiry_days(part);
      if upper(days) <= today then
        expired := expired || part;
      elsif lower(days) < today then
        removed := removed + _delete_expired_history(part, today, 100000);
      end if;
    exception when lock_not_available then
      null;
    end;
  end loop;

  foreach part in array expired loop
    begin
      continue when coalesce(pg_relation_size(part), 0) = 0;
      execute format('lock table %s in access exclusive mode', part);
      -- An ack may have written to the partition before the lock was granted.
      if upper(_expiry_days(part)) <= today then
        execute format('truncate %1$s; analyze %1$s', part);
        removed := removed + 1;
      end if;
      holds_lock := true;
    exception when lock_not_available or object_in_use then
      is_in_use := true;
      exit;
    end;
  end loop;

  -- Readers would wait for the deletion behind an exclusive lock, so the next call does it then.
  if is_in_use and not holds_lock then
    foreach part in array expired loop
      begin
        removed := removed + _delete_expired_history(part, today, 100000);
      exception when lock_not_available then
        null;
      end;
    end loop;
  end if;
  return removed;
end
$$;
