-- wait_advice: the answers and the lock of one consumer, from the start of contention to its end.
begin;
set local search_path = pgq_sql, tap, public;
select plan(10);

create temporary table simulated as
select timestamptz '2030-01-01 00:00Z' as clock, 0 as waiters, 0::bigint as ended;
grant select on simulated to public;  -- wait_advice runs as the schema's owner.
create or replace function _now() returns timestamptz language sql as
  $$ select clock from pg_temp.simulated $$;
create or replace function _notify_waiters() returns integer language sql as
  $$ select waiters from pg_temp.simulated $$;
create or replace function _ended_transactions() returns bigint language sql as
  $$ select ended from pg_temp.simulated $$;

-- Returns (poll_ms, valid_ms) after a pause in which this many transactions have ended.
create function pg_temp.advice(pause interval, waiting integer, commits integer) returns text
language sql as $$
  update simulated set clock = clock + pause, waiters = waiting, ended = ended + commits;
  select wait_advice()::text;
$$;
create temporary view own_locks as
select mode from pg_locks
where locktype = 'advisory' and pid = pg_backend_pid()
  and classid::bigint << 32 | objid::bigint = _polling_lock_key(_now());

select is(pg_temp.advice('0', waiting => 0, commits => 0), '(,50)',
  'the first answer is to listen, and expires soon');
select is(pg_temp.advice('1.5 s', waiting => 0, commits => 450), '(,1000)',
  'a later answer without waiters is valid for a second');
select is(pg_temp.advice('1 s', waiting => 20, commits => 300), '(,50)',
  'one sample with waiters only shortens the validity');
select is_empty('table own_locks', 'a listening consumer holds no polling lock');

select is(pg_temp.advice('50 ms', waiting => 20, commits => 15), '(10,500)',
  'the consumer polls when the waits add up to a second');
select is(pg_temp.advice('500 ms', waiting => 0, commits => 75), '(10,500)',
  'it still polls at half the rate of commits');
select results_eq('table own_locks', $$ values ('ExclusiveLock') $$,
  'it holds one lock while it polls');

select is(pg_temp.advice('500 ms', waiting => 0, commits => 74), '(,10)',
  'below that rate, it listens and asks again very soon');
select is_empty('table own_locks', 'it has released the lock');
select is(pg_temp.advice('10 ms', waiting => 3, commits => 1), '(,10)',
  'three waiters just after polling do not restart it');

select * from finish();
rollback;
