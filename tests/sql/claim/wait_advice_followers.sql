-- wait_advice: a consumer follows another one that polls, at the lowest rank that is free.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(9);

-- A test has one session, so this table simulates the locks of other consumers.
create temporary table held_by_others (key bigint);
grant select on held_by_others to public;  -- wait_advice runs as the schema's owner.
create or replace function _lock_is_free(key bigint) returns boolean language sql as
  $$ select $1 not in (table pg_temp.held_by_others) $$;
create or replace function _lock_is_shareable(key bigint) returns boolean language sql as
  $$ select $1 not in (table pg_temp.held_by_others) $$;
create or replace function _notify_waiters() returns integer language sql return 0;

-- Returns poll_ms while other consumers have these ranks.
create function pg_temp.poll_ms(ranks integer[]) returns integer language sql as $$
  delete from held_by_others;
  insert into held_by_others
  select case r when 0 then _polling_lock_key(_now()) else _rank_lock_key(_now(), r) end
  from unnest(ranks) r;
  select poll_ms from wait_advice();
$$;
create temporary view own_locks as
select classid::bigint << 32 | objid::bigint as key
from pg_locks where locktype = 'advisory' and pid = pg_backend_pid();

select is(pg_temp.poll_ms('{0,1,2,3}'), 100, 'a consumer without a rank has the longest pause');
select is_empty('table own_locks', 'it needs no lock');
select is(pg_temp.poll_ms('{0,1,2}'), 80, 'it takes a rank that has become free');
select is(pg_temp.poll_ms('{0,1,2}'), 80, 'and keeps it');
select is(pg_temp.poll_ms('{0,2}'), 20, 'it moves to a lower rank');
select results_eq('table own_locks', 'select _rank_lock_key(_now(), 1)',
  'it holds only the lock of that rank');
select is(pg_temp.poll_ms('{0}'), 20, 'the end of another follower changes nothing');
select is(pg_temp.poll_ms('{}'), null, 'it listens when the first consumer stops polling');
select is_empty('select from own_locks where key = _rank_lock_key(_now(), 1)',
  'and releases its rank');

select * from finish();
rollback;
