-- _retry_formula: returns the max_attempts that _retry_settings would choose for a retry_for of
-- `seconds` and no other setting. `longest` is its retry_max_delay in seconds.
--
-- Notes:  The delays double from one second until they reach the longest one, which then repeats.
--         Their sum must be 1.25 times retry_for, because the lowest jitter is 0.8.
create or replace function _retry_formula(seconds double precision, longest double precision)
returns integer
language sql
immutable
return 1 -- The first attempt has no delay.
  + _doublings(longest)::integer
  -- The first n powers of two add up to 2 ^ n - 1.
  + ceil((seconds * 1.25 - (2 ^ _doublings(longest) - 1)) / longest)::integer;
