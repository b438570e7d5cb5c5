-- _recovery_cursor_id: returns the mark.lane_id of the row that stores where the search of
-- _sweep_lane continues in a lane. No lane has this id, nor does _key_cursor_id return it.
create or replace function _recovery_cursor_id(lane_id bigint)
returns bigint
language sql
immutable
return lane_id - 9223372036854775807;
