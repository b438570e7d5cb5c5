-- _last_lane: returns the highest possible lane id of a queue.
create or replace function _last_lane(queue_id bigint)
returns bigint
language sql
immutable
return (queue_id << 16) + 65535;
