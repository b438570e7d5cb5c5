-- _handle_failover: starts a new epoch if the server's WAL timeline has changed, or if the server
-- has emptied unlogged tables.
--
-- Locks:  _epoch_lock_key until the transaction ends, in the first session that sees the change.
--         Other sessions wait for the new epoch, not for that transaction.
--         ROW EXCLUSIVE on lost_ids until the transaction ends, so set_storage cannot change the
--         storage during the check.
-- Notes:  No session outlives a failover, so each session calls this once, before it first enqueues
--         or claims.
create or replace function _handle_failover()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  here constant bigint := _wal_timeline();
  previous bigint;
begin
  while pg_sequence_last_value('timeline') is distinct from here loop
    if pg_try_advisory_xact_lock(_epoch_lock_key()) then
      -- Another session may have started the epoch since the loop's test.
      previous := pg_sequence_last_value('timeline');
      if previous is null then
        perform setval('epoch', greatest(pg_sequence_last_value('epoch'), here));
      elsif previous <> here then
        -- The epoch rises by one for each timeline that has passed, because each may have used an
        -- epoch that this server never received. A lower timeline means that pg_upgrade or a
        -- restore has restarted the count.
        perform _start_epoch(
          step => case when here > previous then here - previous else here + 1 end,
          at_least => here);
      end if;
      perform setval('timeline', here);
    else
      perform pg_sleep(0.001);
    end if;
  end loop;
  while pg_sequence_last_value('lost_ids') is null loop
    if not _is_unlogged() then
      -- A logged installation has lost no jobs. The value only spares later sessions the call of
      -- _is_unlogged, whose query is slow to plan, so a read-only transaction can omit it.
      exit when current_setting('transaction_read_only') = 'on';
      perform setval('lost_ids', 0);
    elsif not pg_try_advisory_xact_lock(_epoch_lock_key()) then
      perform pg_sleep(0.001);
    elsif pg_sequence_last_value('lost_ids') is null then
      -- A commit that wrote only unlogged tables does not wait for the WAL. A crash can therefore
      -- undo the advance of job_id_seq for committed jobs.
      perform _start_epoch(step => 1, at_least => here);
      -- A second crash must not undo the new epoch after a session has used it.
      perform _flush_wal();
      perform setval('lost_ids', pg_sequence_last_value('job_id_seq'));
    end if;
  end loop;
  perform _record_failover_check(here);
end
$$;
