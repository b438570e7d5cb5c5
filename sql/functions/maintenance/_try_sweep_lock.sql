-- _try_sweep_lock: returns whether a claim may sweep a queue in the given second of Unix time.
--
-- Locks:  tries an advisory lock on (queue, second), so a long transaction blocks sweeps only for
--         that second. A transaction keeps its first 16 such locks and only tests later ones.
-- Raises: nothing.
-- Notes:  The lock only saves work. Concurrent sweeps skip each other's rows.
create or replace function _try_sweep_lock(queue_id bigint, unix_second double precision)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  key constant bigint :=
    hashfloat8extended(unix_second, queue_id # ('mark'::regclass::bigint << 31));
  tally constant text := current_setting(_setting_name('sweeps'), true);
begin
  if length(tally) >= 16 then
    return _lock_is_free(key);
  end if;
  perform set_config(_setting_name('sweeps'), concat(tally, '|'), true);
  return pg_try_advisory_xact_lock(key);
end
$$;
