-- _first_lane: returns the lowest possible lane id of a queue.
create or replace function _first_lane(queue_id bigint)
returns bigint
language sql
immutable
return queue_id << 16;
