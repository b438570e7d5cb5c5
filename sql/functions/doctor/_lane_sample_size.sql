-- _lane_sample_size: returns how many due jobs of a lane, and how many scheduled ones, doctor and
-- stall_metrics examine.
create or replace function _lane_sample_size()
returns integer
language sql
immutable
return 250;
