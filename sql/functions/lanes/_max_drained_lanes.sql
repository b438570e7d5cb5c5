-- _max_drained_lanes: the number of lanes without jobs that a queue may keep, besides that of
-- priority 0.
create or replace function _max_drained_lanes()
returns integer
language sql
immutable
return 8;
