-- _start_epoch: raises the epoch, skips a million job ids, and returns the new epoch.
--
-- Locks:  none; the caller holds _epoch_lock_key.
-- Notes:  A rollback does not undo this. The skip stops at the last id of the shard, so that claims
--         still work there.
create or replace function _start_epoch(step bigint, at_least bigint)
returns bigint
language plpgsql
volatile
set search_path from current
set jit = off
as $$
begin
  perform setval(s.seqrelid, least(i.last_value + i.is_called::integer + 1000000, s.seqmax))
  from pg_sequence s, job_id_seq i
  where s.seqrelid = 'job_id_seq'::regclass;
  return setval('epoch', greatest(coalesce(pg_sequence_last_value('epoch'), 0) + step, at_least));
end
$$;
