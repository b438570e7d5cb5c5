-- _trim_unswept_history: if no sweep has started for a day, deletes one batch of the history that
-- expired before today (UTC). Returns whether more may be due.
--
-- Locks:  as _try_history_lock and _delete_expired_history.
-- Notes:  For claims. A claim may be part of a long transaction, so it must not truncate.
create or replace function _trim_unswept_history(clock timestamptz)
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
  today constant date := (clock at time zone 'UTC')::date;
  -- In a new installation, the day begins with the first queue.
  swept_at constant timestamptz := coalesce(
    _last_sweep_at(), (select q.created_at from queue q order by q.version limit 1));
  part regclass;
begin
  -- A sweep in the distant future means that the clock was set back.
  if swept_at between clock - interval '24 hours' and clock + interval '24 hours' then
    return false;
  end if;
  while (_budget_left('history')).n > 0 loop
    select d.tableoid::regclass into part
    from done_job_expiring d
    where (d.keep_until at time zone 'UTC')::date < today
    limit 1;
    if not found or not _try_history_lock() then
      return false;
    end if;
    perform _delete_expired_history(part, today, (_budget_left('history')).n);
  end loop;
  return true;
end
$$;
