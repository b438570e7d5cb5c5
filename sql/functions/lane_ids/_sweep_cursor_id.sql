-- _sweep_cursor_id: returns the lane_id under which group_cursor stores where the next sweep of a
-- queue's groups begins. No lane has this id.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _sweep_cursor_id(queue_id bigint)
returns bigint
language sql
immutable
return -queue_id;
