-- _renewable_rows: returns how many rows sweep(n) may add to its first n through _renew_budget. A
-- call stops adding rows at a total of 100,000.
create or replace function _renewable_rows(n integer)
returns bigint
language sql
immutable
return case when _budget_is_per_queue(n) then 100000::bigint - n else 0::bigint end;
