-- _no_idle_consumer: whether no consumer of the queue is idle, as far as can be seen from here.
--
-- Locks:  the queue's idle lock, exclusively, let go at once.
-- Raises: nothing.
-- Notes:  Consumers hold the lock in shared mode while they wait (wait_begin). True is certain;
--         false may also mean that another producer is just testing, which _notify_if_idle tells apart.
create or replace function _no_idle_consumer(queue_id bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock(_idle_lock_key(queue_id))
  and pg_advisory_unlock(_idle_lock_key(queue_id));

comment on function _no_idle_consumer is 'Whether certainly no consumer of the queue is idle. Private.';
