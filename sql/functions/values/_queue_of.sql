-- _queue_of: returns the id of the queue that a lane belongs to.
--
-- Notes:  The expression must match the first column of the indexes job_line and job_place.
create or replace function _queue_of(lane_id bigint)
returns bigint
language sql
immutable
return lane_id >> 16;
