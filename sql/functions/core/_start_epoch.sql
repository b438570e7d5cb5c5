-- _start_epoch: raises the epoch, skips a million job ids, and returns the new epoch.
--
-- Locks:  none; the caller holds _epoch_lock_key.
-- Raises: nothing.
-- Notes:  A rollback does not undo this.
create or replace function _start_epoch(step bigint, at_least bigint)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  ids constant regclass := pg_get_serial_sequence('job', 'id')::regclass;
begin
  perform setval(ids, nextval(ids) + 1000000);
  return setval('epoch', greatest(coalesce(pg_sequence_last_value('epoch'), 0) + step, at_least));
end
$$;
