-- _no_open_producer: returns true only if no other transaction is a producer of a lane.
--
-- Locks:  as _lock_is_free.
create or replace function _no_open_producer(lane_id bigint)
returns boolean
language sql
volatile
return _lock_is_free(_lane_lock_key(lane_id)) and _lock_is_free(_lane_lock_key(_all_lanes()));
