-- _try_share_limits: keeps the limits of a queue from being lifted until the transaction ends.
-- Returns false if another transaction may be lifting them.
--
-- Locks:  tries the queue's parking lock, shared.
-- Notes:  The caller reads the limits in a later statement. If the result is false, it records each
--         group whose jobs it parks or postpones in passed_over, because the change cannot see
--         those jobs.
create or replace function _try_share_limits(queue_id bigint)
returns boolean
language sql
volatile
return pg_try_advisory_xact_lock_shared(_group_limits_lock_key(queue_id));
