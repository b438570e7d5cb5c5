-- raise_epoch: makes all later tokens differ from those issued before a restore.
--
-- Locks:  _epoch_lock_key until the transaction ends.
-- Raises: 22023 if at_least is out of range.
-- Notes:  A restored database does not know which epochs were used after its backup. The clock
--         supplies a lower bound that a restore cannot reset. The limit on at_least keeps tokens
--         below 2^53, which JSON parsers read exactly.
create or replace function raise_epoch(at_least bigint default null)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  hours constant bigint :=
    floor(extract(epoch from _now() - timestamptz '2026-01-01 00:00+00') / 3600)::bigint;
begin
  perform _check_caller('raise_epoch');
  if at_least not between 0 and 2000000 then
    raise exception 'at_least is % but must be between 0 and 2000000', at_least
      using errcode = '22023';
  end if;
  perform _handle_failover();
  perform pg_advisory_xact_lock(_epoch_lock_key());
  return _start_epoch(step => 1, at_least => greatest(at_least, hours));
end
$$;

comment on function raise_epoch is $comment$
Raises the epoch, which is the high 32 bits of new tokens, and skips a million job ids.

Call it after a restore or failover that does not change the WAL timeline, before workers connect.
Returns the new epoch, which is the greatest of the old epoch plus one, the hours since the start of
2026, and `at_least`. Current leases stay valid. A rollback does not undo the call.

Arguments:
  at_least: A lower bound for the new epoch, from 0 to 2000000. Null sets none.

Errors: 22023.

Example:
  select pgq_sql.raise_epoch();
$comment$;
