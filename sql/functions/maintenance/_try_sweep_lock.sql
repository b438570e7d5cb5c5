-- _try_sweep_lock: returns whether a claim may sweep a queue in the given second of Unix time.
--
-- Locks:  tries an advisory lock on (queue, second), so a long transaction blocks sweeps only for
--         that second. A transaction keeps its first 16 such locks and only tests later ones.
-- Notes:  The lock only saves work. Concurrent sweeps skip each other's rows.
--         _is_maintained_by_others passes negative numbers, which stand for shorter intervals.
create or replace function _try_sweep_lock(queue_id bigint, unix_second double precision)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  key constant bigint :=
    hashfloat8extended(unix_second, queue_id # ('mark'::regclass::bigint << 31));
  max_kept constant integer := 16;
  -- One character for each lock that this transaction has tried to keep.
  setting constant text := _setting_name('sweeps');
  tried constant text := coalesce(current_setting(setting, true), '');
begin
  -- A transaction that claims for a long time, or from many queues, must not fill the lock table.
  if length(tried) >= max_kept then
    return _lock_is_free(key);
  end if;
  perform set_config(setting, tried || '|', true);
  return pg_try_advisory_xact_lock(key);
end
$$;
