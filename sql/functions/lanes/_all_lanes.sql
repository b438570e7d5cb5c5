-- _all_lanes: the lane id under which a producer registers for every lane.
create or replace function _all_lanes()
returns bigint
language sql
immutable
return 0::bigint;
