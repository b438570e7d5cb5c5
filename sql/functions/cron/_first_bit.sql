-- _first_bit: the place of the lowest bit that is set in a mask, from `start` on; null: none is.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _first_bit(mask bigint, start integer)
returns integer
language sql
immutable
return case
  when mask >> start <> 0
    then start + bit_count((((mask >> start) & -(mask >> start)) - 1)::bit(64))::integer
end;

comment on function _first_bit is
  'Place of the lowest set bit from `start` on; null if there is none. Private.';
