-- _lane_has_side_rows: returns whether the claims of a lane's queue must read side tables.
--
-- Notes:  These are link, for prerequisites, and queue_option, for max_run_time and limits.
create or replace function _lane_has_side_rows(l lane)
returns boolean
language sql
immutable
return l.linked;
