-- _has_retry_formula: returns whether _retry_formula is exact for a retry_for.
--
-- Notes:  Below 80 seconds, the first delay is shorter than a second.
create or replace function _has_retry_formula(seconds double precision)
returns boolean
language sql
immutable
return seconds >= 80 and seconds = ceil(seconds);
