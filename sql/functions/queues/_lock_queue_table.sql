-- _lock_queue_table: serializes transactions that create, alter or drop queues.
--
-- Locks:  table queue until the transaction ends. Readers are not blocked.
-- Raises: 25001 if linking is true and the transaction is not READ COMMITTED.
-- Notes:  Callers take this lock first, so they hold no other lock while they wait. `linking` means
--         that the change can add or remove a dead-letter route. An old snapshot could miss a
--         concurrently added route, and so allow a cycle or a route to a dropped queue.
create or replace function _lock_queue_table(linking boolean default false)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if linking then
    perform _require_read_committed('dropping a queue or setting dead_letter_queue');
  end if;
  lock table queue in share row exclusive mode;
end
$$;
