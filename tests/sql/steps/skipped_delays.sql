-- The private functions with which the test helpers of the Python package end delays early.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(7);

select create_queue('q', rate_limit => 1, rate_interval => '1 hour');
select pg_temp.put_group('q1 q2', null);
select is(pg_temp.take(), 'q1', 'the queue reaches its rate');
select _forget_counted_starts(pg_temp.id('q2'), of_group => true);
select is(pg_temp.take(), '', 'the starts of a group are not those of the queue');
select _forget_counted_starts(pg_temp.id('q2'), of_group => false);
select is(pg_temp.take(), 'q2', 'the queue''s starts are forgotten');

select create_queue('g', group_limit => 5,
  options => '{"group_rate_limit": 1, "group_rate_interval": "1 hour"}');
select pg_temp.put_group('a1 a2', 'a', 'g'), pg_temp.put_group('b1 b2', 'b', 'g');
select is(pg_temp.take('g'), 'a1 b1', 'both groups reach their rate');
select _forget_counted_starts(pg_temp.id('a2'), of_group => true);
select promote(pg_temp.id('a2')), promote(pg_temp.id('b2'));
select is(pg_temp.take('g'), 'a2', 'only the starts of the job''s group are forgotten');

select create_queue('w');
select pg_temp.put_group('w1 w2', null, 'w');
select wait_for(job_id, token, 'approval', timeout => '1 hour') from claim('w', 'w', 2);
select _pass_wait_deadline(pg_temp.id('w1'), 'approval');
select _pass_wait_deadline(pg_temp.id('w2'), 'other');
select is((select deadline from get_steps(pg_temp.id('w1'))), _now(), 'the deadline has passed');
select is((select deadline from get_steps(pg_temp.id('w2'))), _now() + '1 hour',
  'the waits of other jobs and with other names keep theirs');

select * from finish();
rollback;
