-- reserve_sweep: selects one caller per interval to call sweep.
--
-- Locks:  tries an advisory lock on the value of last_sweep.
-- Raises: 22023 if every is null or not positive.
create or replace function reserve_sweep(every interval default '1 minute')
returns interval
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  started constant bigint := (select s.last_value from last_sweep s);
  elapsed constant interval := _now() - to_timestamp(started / 1000.0);
begin
  if _is_open_to_public() then
    perform _check_caller('reserve_sweep');
  end if;
  if (every > interval '0') is not true then
    raise exception 'every is % but must be positive', coalesce(every::text, 'null')
      using errcode = '22023';
  end if;
  -- A negative value means that the last sweep left work undone, and a start in the future that the
  -- clock was set back. Both make a sweep due.
  if started > 0 and elapsed >= interval '0' and elapsed < every then
    return every - elapsed;
  end if;
  -- The lock selects one of the callers that read the same value. That caller changes the value, so
  -- its lock does not affect the next turn even if its transaction stays open.
  if not pg_try_advisory_xact_lock(hashint8extended(started, 'last_sweep'::regclass::bigint)) then
    return every;
  end if;
  -- Another caller may have taken the turn and released the lock since the first read.
  if started <> (select s.last_value from last_sweep s) then
    return every;
  end if;
  perform _record_sweep();
  return interval '0';
end
$$;

comment on function reserve_sweep is $comment$
Lets workers take turns to call `sweep`.

Returns zero if the caller should call `sweep` now, because no sweep was started or reserved within
`every`, or the last one left work undone. Otherwise returns the time after which to call again.
Only one caller gets each turn, and a rollback does not return it.

Arguments:
  every: The interval between sweeps. It must be positive, and not null.

Errors: 22023.

Example:
  select pgq_sql.reserve_sweep(every => '1 minute');
$comment$;
