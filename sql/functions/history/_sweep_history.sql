-- _sweep_history: removes history that expired before today (UTC), and returns the number of days
-- removed.
--
-- Locks:  each truncated partition, exclusively, until the transaction ends. A partition that
--         cannot be locked within 20 ms is left for the next call.
-- Notes:  Readers of history wait for that lock, so the truncations come last, and only sweep calls
--         this: a claim may be part of a long transaction.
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
      continue when (upper(_expiry_days(part)) <= today) is not true;
      execute format('truncate %1$s; analyze %1$s', part);
      removed := removed + 1;
    exception when lock_not_available or object_in_use then
      exit;
    end;
  end loop;
  return removed;
end
$$;
