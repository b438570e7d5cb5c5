-- The exact end of a pause of pause_queue_until.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(7);

select create_queue('q');
select enqueue('q');
select is(pause_queue_until('q', _now()), false, 'a pause that ends now does not begin');
select is(pause_queue_until('q', duration => '1 hour'), true, 'a pause with a duration begins');
select is(
  (select until from explain_job(1) where reason = 'paused'), _now() + '1 hour',
  'the duration counts from the call');
select throws_ok($$ select _check_move('{q}') $$, 'JQ004', null, 'the pause prevents a move');

select set_config('test.ahead', '1 hour', true);
select lives_ok($$ select _check_move('{q}') $$, 'the queue can be moved at the end of the pause');
select sweep();
select is((select paused from queues), false, 'a sweep resumes the queue');
select is((select job_id from claim('q', 'w')), 1::bigint, 'the job is claimed');

select * from finish();
rollback;
