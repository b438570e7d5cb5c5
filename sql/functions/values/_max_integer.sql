-- _max_integer: returns the largest value of the type integer.
create or replace function _max_integer()
returns integer
language sql
immutable
return 2147483647;
