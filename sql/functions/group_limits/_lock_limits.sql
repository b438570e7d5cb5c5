-- _lock_limits: takes the locks for a pause, a resume or a change of limits, and returns the
-- queue's settings under them. `lifting` means that the change can let parked jobs start.
--
-- Locks:  table queue if `with_table`; the queue's change lock; its parking lock if `lifting`. All
--         are exclusive and held until the transaction ends.
-- Raises: as _find_queue and _lock_queue_table.
-- Notes:  Another transaction can hold any one of the locks, after create_queue, pause_group or
--         claim, and go on to request the others. This function therefore waits for one lock and
--         only tries the others. If one is taken, it releases all and waits for that one.
--         Its blocks write nothing, so they use no subtransaction id.
create or replace function _lock_limits(
  queue text,
  lifting boolean,
  with_table boolean,
  linking boolean default false
)
returns queue
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue;
  awaited_key bigint;
  locked_id bigint;
begin
  loop
    begin
      if awaited_key is not null then
        perform pg_advisory_xact_lock(awaited_key);
      elsif with_table then
        perform _lock_queue_table(linking);
      end if;
      locked_id := (_find_queue(queue)).id;
      if with_table and not _try_lock_queue_table() then
        awaited_key := null;
      elsif not pg_try_advisory_xact_lock(_change_lock_key(locked_id)) then
        awaited_key := _change_lock_key(locked_id);
      elsif lifting and not pg_try_advisory_xact_lock(_group_limits_lock_key(locked_id)) then
        awaited_key := _group_limits_lock_key(locked_id);
      else
        -- Read the settings again, now that no other transaction can change them.
        target := _find_queue(queue);
        if target.id = locked_id then
          return target;
        end if;
      end if;
      -- Only a rollback releases the locks.
      raise exception 'a lock for the change is taken' using errcode = 'JQ004';
    exception when sqlstate 'JQ004' then
      null;
    end;
  end loop;
end
$$;
