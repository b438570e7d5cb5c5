-- _try_lock_queue_table: takes the lock of _lock_queue_table if it is free, and returns whether it
-- did.
--
-- Locks:  tries table queue, held until the transaction ends.
create or replace function _try_lock_queue_table()
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  lock table queue in share row exclusive mode nowait;
  return true;
exception when lock_not_available then
  return false;
end
$$;
