-- _first_bit: returns the position of the lowest set bit at or after start, or null.
create or replace function _first_bit(mask bigint, start integer)
returns integer
language sql
immutable
return case
  when mask >> start <> 0
    then start + bit_count((((mask >> start) & -(mask >> start)) - 1)::bit(64))::integer
end;
