-- The finding `failing jobs hold slots`, and the kind `failing` of stall_metrics.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(26);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;
-- Returns null if the finding and the metric disagree.
create function pg_temp.found() returns boolean language sql as $$
  select s.duration > '0' from stall_metrics() s
  where s.kind = 'failing'
    and (s.duration > '0') = exists (
      select from _stall_findings() where finding = 'failing jobs hold slots')
$$;
create function pg_temp.fresh(lease interval default '30 s') returns void language sql as $$
  select drop_queue(q.name, force => true) from queue q where q.current;
  select create_queue('q', visibility_timeout => lease, options => '{"retry_for": "1 day"}');
  select enqueue('q', '"a"', headers => '{"task": "hook"}');
$$;
-- Waits until the job is due and runs it, with a heartbeat if the run outlasts its lease.
create function pg_temp.run(duration interval) returns void language sql as $$
  select pg_temp.pass(greatest(run_at - _now(), '0')) from jobs;
  select pg_temp.take();
  select heartbeat(job_id, token, duration * 2) from jobs where duration >= visibility_timeout;
  select pg_temp.pass(duration), pg_temp.swept();
$$;
-- `reported` is the longest run of the task that a worker reports with each failure.
create function pg_temp.fail_runs(
  n integer, duration interval, delay interval default null, reported interval default null
) returns void language plpgsql as $$
begin
  for i in 1..n loop
    perform pg_temp.run(duration);
    perform retry(job_id, token, delay => delay) from jobs;
    perform report_worker('w', '{q}', options => format(
      '{"task_counts": {"q": {"hook": {"retried": 1, "runs": 1, "max_run_seconds": %s}}}}',
      extract(epoch from reported))::jsonb)
    where reported is not null;
  end loop;
end
$$;

select pg_temp.fresh(), pg_temp.fail_runs(2, '5 min', '1 s'), pg_temp.run('5 min');
select ok(not pg_temp.found(), 'a running attempt is no third failure');
select pg_temp.settle('retry', 'a');
select results_eq(
  $$select severity, subject, detail from doctor() where finding = 'failing jobs hold slots'$$,
  $$select 'warning', 'queue "q"', format('1 or more jobs have failed 3 or more times, such as '
    'job %s; attempts take up to 00:05:00; task "hook"', pg_temp.id('a'))$$,
  'the third failure is reported');
select is(
  (select date_trunc('second', duration) from stall_metrics() where kind = 'failing'), '602 s',
  'the stall began with the first failure');
select pg_temp.pass('10 min');
select ok(pg_temp.found(), 'it lasts while the job waits for a slot');
select pg_temp.run('0');
select ok(pg_temp.found(), 'and at the start of the next attempt');
select pg_temp.settle('release', 'a'), pg_temp.settle('release', pg_temp.take());
select ok(pg_temp.found(), 'and after workers have released the job');
select pg_temp.fail_runs(22, '5 min'), pg_temp.pass('45 min'), pg_temp.swept();
select ok(pg_temp.found(), 'and during the longest backoff');
select pause_queue('q');
select ok(not pg_temp.found(), 'a paused queue is exempt');
select suspend(pg_temp.id('a')), resume_queue('q');
select ok(not pg_temp.found(), 'so is a suspended job');
select resume(pg_temp.id('a')), pg_temp.run('4 min');
select ok(pg_temp.found(), 'a resumed job is reported, also late in its attempt');
select pg_temp.settle('ack', 'a');
select ok(not pg_temp.found(), 'until it succeeds');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min');
select count(enqueue('q')) from generate_series(1, 300);
select pg_temp.pass('1 min');
select count(enqueue('q')) from generate_series(1, 300);
select ok(pg_temp.found(), 'a job is found in the middle of a backlog');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min'), dead_letter_job(pg_temp.id('a'));
select redrive(array[pg_temp.id('a')]), pg_temp.fail_runs(1, '5 min');
select ok(not pg_temp.found(), 'a redrive restarts the count');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min'), pg_temp.fail_runs(1, '0', '0');
select ok(not pg_temp.found(), 'a job that now fails at once holds no slot');

select pg_temp.fresh(), pg_temp.fail_runs(3, '0', '5 min', reported => '5 min');
select ok(not pg_temp.found(), 'nor does it if other runs of its task are long');

select pg_temp.fresh(), pg_temp.fail_runs(3, '0.1 s', '5 min', reported => '0.1 s');
select pg_temp.run('30 min');
select ok(not pg_temp.found(), 'a long run after quick failures is not reported');

select pg_temp.fresh(), pg_temp.fail_runs(1, '5 min', reported => '5 min');
select pg_temp.run('5 min'), pg_temp.settle('release', 'a', $$, delay => '1 s'$$)
from generate_series(1, 4);
select ok(not pg_temp.found(), 'snoozes are no failures');

select pg_temp.fresh(), pg_temp.fail_runs(3, '59 s', '30 s');
select ok(not pg_temp.found(), 'an attempt below a minute must take twice its backoff');
select pg_temp.fail_runs(1, '59 s', '29 s');
select ok(pg_temp.found(), 'and is then reported');

select pg_temp.fresh(), pg_temp.fail_runs(3, '0.9 s', '0', reported => '0.9 s');
select ok(not pg_temp.found(), 'unless it takes less than a second');

select pg_temp.fresh(lease => '10 min'), pg_temp.fail_runs(3, '5 min', '10 min');
select ok(not pg_temp.found(), 'without heartbeats or reports, the run time is unknown');
select pg_temp.fail_runs(1, '5 min', '10 min', reported => '5 min');
select ok(pg_temp.found(), 'a report is enough');
select pg_temp.fail_runs(1, '5 min', '10 min');
select ok(pg_temp.found(), 'the finding lasts until the next failure is reported');
select pg_temp.run('1 s');
select wait_for(job_id, token, 'approval') from jobs;
select ok(not pg_temp.found(), 'a job that has reached a wait is exempt');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min'), pg_temp.run('0');
select pg_temp.settle('release', 'a', $$, delay => '1 min'$$);
select ok(not pg_temp.found(), 'so is one that has been snoozed');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min');
select count(dead_letter_job((enqueue('q')).job_id, 'no')) from generate_series(1, 1000);
select ok(pg_temp.found(), 'the errors of many dead jobs do not hide a job');

select * from finish();
rollback;
