-- _max_cost: returns the highest cost of a job, and the highest amount of a named limit.
--
-- Notes:  A double represents it exactly, and a bigint the sum of a window's buckets.
create or replace function _max_cost()
returns bigint
language sql
immutable
return 1000000000000000;
