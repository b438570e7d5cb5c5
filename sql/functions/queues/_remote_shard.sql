-- _remote_shard: returns the shard that a subscription.queue_id stands for, or null for a queue.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _remote_shard(queue_id bigint)
returns integer
language sql
immutable
return case when queue_id < 0 then (-1 - queue_id)::integer end;
