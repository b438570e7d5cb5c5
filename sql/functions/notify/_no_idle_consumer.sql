-- _no_idle_consumer: returns true only if no consumer of the queue is idle.
--
-- Locks:  tries the queue's idle lock exclusively and releases it at once.
-- Notes:  Idle consumers hold the lock in shared mode (wait_begin). False can also mean that
--         another producer is testing the lock; _notify_of_jobs distinguishes the two.
create or replace function _no_idle_consumer(queue_id bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock(_idle_lock_key(queue_id))
  and pg_advisory_unlock(_idle_lock_key(queue_id));
