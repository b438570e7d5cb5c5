-- _spend_locks: subtracts n from _locks_left, if that is set.
create or replace function _spend_locks(n integer)
returns text
language sql
volatile
return case when _locks_left() is not null then _set_locks_left(_locks_left() - n) end;
