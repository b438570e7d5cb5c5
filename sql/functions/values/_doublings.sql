-- _doublings: returns how many of the numbers 1, 2, 4 and so on are below a bound.
create or replace function _doublings(bound double precision)
returns double precision
language sql
immutable
return ceil(ln(bound) / ln(2));
