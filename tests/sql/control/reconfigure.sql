-- What the action reconfigure does to the expiry and the start of jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(4);

select create_queue('q', expires_in => '1 hour');
select enqueue('q');
select set_config('test.ahead', '30 min', true);
select enqueue('q');
select set_config('test.ahead', '1 hour', true);
select alter_queue('q', expires_in => '1 day');

select results_eq(
  $$ select outcome from change_jobs('reconfigure', '{"queue": "q"}') $$,
  array['reconfigured', 'reconfigured'], 'both jobs get the new settings');
select is((select expires_at from job where id = 1), _now(), 'an expired job stays expired');
select is(
  (select expires_at from jobs where job_id = 2), _now() + '24 hours',
  'the new expiry of a due job counts from now');
select is_empty('table attempt_start', 'no start is stored for a job that is not running');

select * from finish();
rollback;
