-- pause_queue and resume_queue.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/notify.sql
select plan(29);
select create_queue('q', visibility_timeout => '10 s', retry_delay => '0');
select create_queue('other');

select enqueue_many('q', array['"runs"', '"dies"', '"waits"']::jsonb[]);
select enqueue('other');
create temp table held as select job_id, token, payload from claim('q', 'w', 2);

select is(pause_queue('q'), true, 'a queue is paused');
select is(pause_queue('q'), false, 'a second pause returns false');
select is(
  (select jsonb_object_agg(queue, paused) from queues), '{"q": true, "other": false}',
  'other queues are not paused');
select is_empty($$ select * from claim('q', 'w', 10) $$, 'claim returns nothing');
select is_empty($$ select * from pop('q', 10) $$, 'pop returns nothing');
select is((select count(*) from claim('other', 'w')), 1::bigint,
  'other queues can be claimed from');

select is((select outcome from enqueue('q', '"new"')), 'inserted', 'enqueue works');
select is(
  (select count(*) from enqueue_many('q', array['"many"']::jsonb[])), 1::bigint,
  'enqueue_many works');
select results_eq(
  $$ select payload from jobs where queue = 'q' and state = 'ready' order by job_id $$,
  $$ values (jsonb '"waits"'), ('"new"'), ('"many"') $$, 'queued jobs stay ready');

-- Running jobs are not affected.
select is(
  (select h.outcome from held, heartbeat(job_id, token) h where payload = '"runs"'), 'extended',
  'a running job extends its lease');
select is(
  (select ack(job_id, token) from held where payload = '"runs"'), 'acked', 'ack works');
select is(
  (select retry(job_id, token) from held where payload = '"dies"'), 'retried', 'retry works');
select is_empty($$ select * from claim('q', 'w', 10) $$, 'the retry is not claimed');

-- Maintenance continues during a pause.
select resume_queue('q');
select is((select count(*) from claim('q', 'w', 10)), 4::bigint, 'all jobs are claimed');
select pause_queue('q');
select set_config('test.ahead', '11 s', true);
select is_empty($$ select * from claim('q', 'w', 10) $$,
  'jobs with expired leases are not claimed');
select results_eq(
  $$ select distinct worker, last_error from jobs where queue = 'q' $$,
  $$ values (null::text, 'lease expired') $$, 'the empty claim recovers them');

-- Resuming.
select pg_temp.notified();
select is(resume_queue('q'), true, 'the queue is resumed');
select is(pg_temp.notified(), 'q', 'resume notifies idle consumers');
select is(resume_queue('q'), false, 'a second resume returns false');
select is(pg_temp.notified(), '', 'a second resume does not notify');
select is(resume_queue('other'), false, 'resume of an unpaused queue returns false');
select is((select count(*) from claim('q', 'w', 10)), 4::bigint, 'its jobs are claimed again');
select alter_queue('q', notify => false);
select pause_queue('q');
select resume_queue('q');
select is(pg_temp.notified(), '', 'resume respects notify = false');

select throws_ok($$ select pause_queue('nowhere') $$, 'JQ001', null, 'pause: an unknown queue');
select throws_ok($$ select resume_queue('nowhere') $$, 'JQ001', null, 'resume: an unknown queue');
select throws_ok($$ select pause_queue(null) $$, '22023', null, 'pause: a null queue');
select throws_ok($$ select resume_queue(null) $$, '22023', null, 'resume: a null queue');
select drop_queue('other', force => true);
select throws_ok($$ select pause_queue('other') $$, 'JQ001', null, 'pause: a dropped queue');
select throws_ok($$ select resume_queue('other') $$, 'JQ001', null, 'resume: a dropped queue');

select * from finish();
rollback;
