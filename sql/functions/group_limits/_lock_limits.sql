-- _lock_limits: takes the locks for a change of limits, and returns the queue's settings under
-- them. `lifting` means that the change can let parked jobs start.
--
-- Locks:  table queue; the queue's parking lock if `lifting`. Both are exclusive and held until the
--         transaction ends.
-- Raises: as _find_queue and _lock_queue_table.
-- Notes:  Another transaction can hold either lock, after create_queue, resume_group or claim, and
--         go on to request the other. This function therefore waits for one lock and only tries the
--         other. If that is taken, it releases the first and waits for the other.
--         Its blocks write nothing, so they use no subtransaction id.
create or replace function _lock_limits(queue text, lifting boolean, linking boolean default false)
returns queue
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue;
  awaited_key bigint;
begin
  loop
    begin
      if awaited_key is null then
        perform _lock_queue_table(linking);
      else
        perform pg_advisory_xact_lock(awaited_key);
      end if;
      awaited_key := null;
      if _try_lock_queue_table() then
        target := _find_queue(queue);
        exit when not lifting;
        awaited_key := _group_limits_lock_key(target.id);
        exit when pg_try_advisory_xact_lock(awaited_key);
      end if;
      -- Only a rollback releases the locks.
      raise exception 'a lock for the change is taken' using errcode = 'JQ004';
    exception when sqlstate 'JQ004' then
      null;
    end;
  end loop;
  return target;
end
$$;
