-- _ceil_to_ms: rounds seconds up to a whole number of milliseconds.
create or replace function _ceil_to_ms(seconds double precision)
returns double precision
language sql
immutable
return ceil(1000 * seconds) / 1000;
