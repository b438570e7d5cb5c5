-- The two functions that read and choose the low bits of a token.
begin;
set local search_path = pgq_sql, tap, public;
select plan(3);
create temp table cases as
select token, started, _set_started(token, started) as changed
from unnest(array[0, 1, 1048575, 1048576, 1048577, 3::bigint << 32, (3::bigint << 32) + 5]) token,
  unnest(array[true, false]) started;

select is_empty('select from cases where _has_started(changed) <> started', 'the state is stored');
select is_empty('select from cases where changed < token', 'a token never decreases');
select is_empty('select from cases where _has_started(token) = started and changed <> token',
  'a token that has the state is kept');

select * from finish();
rollback;
