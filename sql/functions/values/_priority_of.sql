-- _priority_of: returns the priority of a lane.
create or replace function _priority_of(lane_id bigint)
returns integer
language sql
immutable
return ((lane_id & 65535) - 32768)::integer;
