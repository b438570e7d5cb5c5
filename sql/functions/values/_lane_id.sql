-- _lane_id: returns the id of the lane for a queue and a priority.
create or replace function _lane_id(queue_id bigint, priority integer default 0)
returns bigint
language sql
immutable
return (queue_id << 16) + (priority::bigint + 32768);
