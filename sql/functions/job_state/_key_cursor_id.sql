-- _key_cursor_id: returns the mark.lane_id of the rows that store where _sweep_keys continues in a
-- queue. No lane has this id.
create or replace function _key_cursor_id(queue_id bigint)
returns bigint
language sql
immutable
return -queue_id;
