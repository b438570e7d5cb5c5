-- _remote_queue_id: returns the subscription.queue_id that stands for the queues of another shard.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The ids are negative, so no queue has one. _remote_shard is the inverse.
create or replace function _remote_queue_id(shard integer)
returns bigint
language sql
immutable
return -1 - shard::bigint;
