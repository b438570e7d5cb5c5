-- fail_step counts the attempts of a step. Its records remain while their job is stored.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(12);

select create_queue('q', keep_done => '0', retry_backoff => 'fixed', retry_delay => '5 s', retry_jitter => '[1,1]');
select enqueue('q'), enqueue('q');
select claim('q', 'w', 2);

select throws_ok($$select fail_step(1, 1, 'charge', 0)$$, '22023', null, 'a step needs an attempt');
select throws_ok(
  $$select fail_step(1, 1, 'charge', 2, data => to_jsonb(repeat('x', 65536)))$$, 'JQ007', null,
  'the data of a failure has a limit');
select save_step(1, 1, 'reserve', '1');
select is((fail_step(1, 1, 'reserve', 1)).outcome, 'saved', 'a saved step cannot fail');

select results_eq(
  $$select outcome, attempts, delay, failure from fail_step(1, 1, 'charge', 2)$$,
  $$values ('retry', 1, interval '5 s', null::jsonb)$$,
  'a step with attempts left gets the retry delay of its job');
select release(1, 1);
select claim('q', 'w');
select results_eq(
  $$select outcome, attempts, failure from fail_step(1, 2, 'charge', 2, 'Declined', 'no', '51')$$,
  $$values ('failed', 2, '{"exception": "Declined", "message": "no", "data": 51}'::jsonb)$$,
  'the last attempt returns the failure');
select is(
  (select last_error from jobs where job_id = 1), 'step "charge": Declined: no',
  'the job''s error names the step');

select dead_letter(1, 2);
select is((fail_step(2, 1, 'charge', 1)).outcome, 'failed', 'the step of a second job fails');
select ack(2, 1);
select set_config('test.ahead', '11 minutes', true);
select sweep();
select is_empty(
  'select from step_failure where job_id = 2', 'a sweep deletes the failures of a deleted job');
select results_eq(
  'select attempts from get_step_failures(1)', array[2], 'it keeps those of a dead job');

select is(reopen_step(1, 'charge'), 'reopened', 'the step of a dead job is reopened');
select is(reopen_step(1, 'charge'), 'not failed', 'a second call finds no failure');
select is(reopen_step(2, 'charge'), 'gone', 'a deleted job has no step to reopen');

select * from finish();
rollback;
