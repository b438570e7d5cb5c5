-- The option retry_for. See also tests/python/schema/test_retry_for.py.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(15);

select create_queue('day', options => '{"retry_for": "1 day", "max_backlog": 5}');
select results_eq(
  $$ select max_attempts, retry_delay, retry_max_delay from queues where queue = 'day' $$,
  $$ values (42, interval '1 s', interval '1 hour') $$, 'the settings for one day');
select set_eq('select name::text from queue_options', array['max_backlog', 'max_crashes'],
  'the option itself is not stored');
select ok(not alter_queue('day', options => '{"retry_for": "24 hours"}'), 'it can be repeated');

select alter_queue('day', options => '{"retry_for": null}');
select is((select mean from retry_window('day')), '31:33:03.5', 'null restores the defaults');
select alter_queue('day', options => '{"retry_for": "1 hour"}', reset => '{retry_for}');
select cmp_ok((select shortest from retry_window('day')), '>=', '1 hour', 'a value overrides reset');
select alter_queue('day', max_attempts => 2, reset => '{retry_for}');
select is((select mean from retry_window('day')), '0.5 s', 'reset restores the other defaults');

select create_queue('exact', max_attempts => 11, retry_backoff => 'fixed', retry_delay => '1 min',
  retry_jitter => '[1,1]', options => '{"retry_for": "10 min"}');
select is((select mean from retry_window('exact')), '10 min', 'settings that agree are accepted');

select create_queue('plain', options => '{"retry_for": null}');
select enqueue('plain', options => '{"retry_for": null}');
select is((select max_attempts from jobs), 25, 'null is no value');

select job_id as id from enqueue('plain', options => '{"retry_for": "1 day"}') \gset
select is((select max_attempts from jobs where job_id = :id), 42,
  'a job gets as many attempts as a queue with the same option');
select retry(job_id, token) from claim('plain', 'w', 2);
select ok(run_at - _now() between '0.8 s' and '1.2 s', 'its first retry is after about a second')
from jobs where job_id = :id;

select job_id as id from enqueue('plain', retry_backoff => 'fixed', retry_delay => '1 min',
  retry_jitter => '[1,1]', options => '{"retry_for": "10 min"}') \gset
select is((select max_attempts from jobs where job_id = :id), 11,
  'the attempts of a job fit its own delays');
select create_queue('linear', retry_backoff => 'linear', retry_delay => '1 min',
  retry_max_delay => '3 min', retry_jitter => '[1,1]', options => '{"retry_for": "9 min"}');
select is((select max_attempts from queues where queue = 'linear'), 5,
  'linear delays of 1, 2, 3 and 3 minutes');

select throws_ok($$ select publish('nobody', options => '{"retry_for": "soon"}') $$, '22023',
  'retry_for is not a valid interval: "soon"', 'the value is checked even if no job is inserted');
select throws_ok($$ select create_queue('x', options => '["retry_for"]') $$, '22023',
  'options must be a JSON object', 'an array');
select throws_ok($$ select enqueue('plain', max_attempts => 1, options => '{"retry_for": "1 h"}') $$,
  '22023', 'retry_for contradicts the other retry settings', 'one attempt has no retry');

select * from finish();
rollback;
