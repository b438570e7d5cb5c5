-- reserve_sweep, and what sweep records for it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(14);
select create_queue('q', keep_done => '30 days');
create function pg_temp.due() returns boolean return reserve_sweep('1 h') = interval '0';

select ok(pg_temp.due(), 'the first sweep is due');
select ok(not pg_temp.due(), 'only one caller gets the turn');
select set_config('test.ahead', '30 min', true);
select ok(reserve_sweep('1 h') between '20 min' and '30 min', 'the rest of the interval remains');
select set_config('test.ahead', '61 min', true);
select ok(pg_temp.due(), 'a turn that was not used passes after the interval');
select set_config('test.ahead', '3 h', true);
select count(*) from sweep();
select ok(not pg_temp.due(), 'a sweep without a reservation counts');
select set_config('test.ahead', '0', true);
select ok(pg_temp.due(), 'a sweep is due after the clock was set back');

select enqueue('q', expires_in => '1 h') from generate_series(1, 3);
select set_config('test.ahead', '2 h', true);
select count(*) from sweep(2);
select ok(pg_temp.due(), 'a task that reaches its limit makes the next sweep due');
select ok(not pg_temp.due(), 'one caller continues');
select count(*) from sweep(2);
select ok(not pg_temp.due(), 'the sweep that finishes the work ends the turn');

select enqueue('q');
select ack(c.job_id, c.token) from claim('q', 'w') c;
select set_config('test.ahead', '40 days', true);
select is((select count from sweep() where task = 'history'), 1::bigint, 'history is removed');
select ok(not pg_temp.due(), 'no history remains');

select set_config('test.ahead', '41 days', true);
select throws_ok($$ select sweep(-1) $$, '22023', null, 'n must not be negative');
select ok(pg_temp.due(), 'a rejected call does not count');
select throws_ok($$ select reserve_sweep('0') $$, '22023', null, 'every must be positive');

select * from finish();
rollback;
