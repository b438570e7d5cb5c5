-- The finding `failing jobs hold slots`, and the kind `failing` of stall_metrics.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
\ir ../support/no_history_sweep.sql
select plan(45);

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
-- With each failure, a worker reports its run time as `reported`, and the runs in `successes`.
create function pg_temp.fail_runs(
  n integer, duration interval, delay interval default null, reported interval default null,
  successes interval[] default '{}'
) returns void language plpgsql as $$
begin
  for i in 1..n loop
    perform pg_temp.run(duration);
    perform retry(job_id, token, delay => delay) from jobs;
    perform report_worker('w', '{q}', options => format(
      '{"task_counts": {"q": {"hook": {"retried": 1, "completed": %s, "runs": %s, '
        '"run_seconds": %s, "max_run_seconds": %s}}}}',
      cardinality(successes), count(*), extract(epoch from sum(run)), extract(epoch from max(run))
    )::jsonb)
    from unnest(successes || reported) run
    having reported is not null;
  end loop;
end
$$;
-- The worker is killed five minutes into each of n attempts.
create function pg_temp.kill_runs(n integer, announced boolean default true)
returns void language plpgsql as $$
begin
  for i in 1..n loop
    perform pg_temp.run('5 min');
    perform announce_stop(array[job_id], array[token]) from jobs where announced;
    perform pg_temp.pass('6 min'), pg_temp.swept();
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
select count(*) from enqueue_many('q', array_fill('1'::jsonb, '{300}'));
select pg_temp.pass('1 min');
select count(*) from enqueue_many('q', array_fill('1'::jsonb, '{300}'));
select ok(pg_temp.found(), 'a job is found in the middle of a backlog');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min'), dead_letter_job(pg_temp.id('a'));
select redrive(array[pg_temp.id('a')]), pg_temp.fail_runs(1, '5 min');
select ok(not pg_temp.found(), 'a redrive restarts the count');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min'), pg_temp.fail_runs(1, '0', '0');
select ok(not pg_temp.found(), 'a job that now fails at once holds no slot');

select pg_temp.fresh(), pg_temp.fail_runs(3, '0', '5 min', '0', successes => '{5 min}');
select ok(not pg_temp.found(), 'nor does it if other runs of its task are long');
select pg_temp.run('5 min');
select ok(not pg_temp.found(), 'even during an attempt that is as long as those');

select pg_temp.fresh(lease => '5 min'), pg_temp.fail_runs(3, '0', '5 min', '0', '{2 min}');
select ok(not pg_temp.found(), 'or with a long lease');

select pg_temp.fresh();
select pg_temp.fail_runs(1, '0', '1 s', '0', '{20 s, 5 s}'), pg_temp.pass('5 min')
from generate_series(1, 3);
select ok(not pg_temp.found(), 'or behind a backlog');

select pg_temp.fresh(lease => '10 min');
select pg_temp.fail_runs(3, '5 min', '1 s', '5 min', array_fill(interval '1 s', '{20}'));
select pg_temp.run('1 min');
select ok(pg_temp.found(), 'quick successes do not hide a job that hangs again');

select pg_temp.fresh(), pg_temp.fail_runs(3, '0.1 s', '5 min', reported => '0.1 s');
select pg_temp.run('30 min');
select ok(not pg_temp.found(), 'a long run after quick failures is not reported');

select pg_temp.fresh(), pg_temp.fail_runs(1, '5 min', reported => '5 min');
select pg_temp.run('5 min'), pg_temp.settle('release', 'a', $$, delay => '1 s'$$)
from generate_series(1, 4);
select ok(not pg_temp.found(), 'snoozes are no failures');

select pg_temp.fresh(), pg_temp.fail_runs(3, '59 s', '60 s');
select ok(not pg_temp.found(), 'an attempt below a minute must outlast its backoff');
select pg_temp.fail_runs(1, '59 s', '58 s');
select ok(pg_temp.found(), 'and is then reported');

select pg_temp.fresh(), pg_temp.fail_runs(5, '30 s', '18 s', reported => '30 s');
select ok(pg_temp.found(), 'a job that runs most of the time is reported');
select pg_temp.run('20 s'), pg_temp.settle('release', 'a');
select ok(pg_temp.found(), 'also after a release');
select pg_temp.fail_runs(1, '30 s', '18 s'), pg_temp.fail_runs(1, '30 s', '36 s');
select ok(pg_temp.found(), 'and during the first backoff that is longer than an attempt');
select pg_temp.fail_runs(1, '30 s', '72 s');
select ok(not pg_temp.found(), 'but not during the second');
select isnt_empty(
  $$select from doctor() where finding = 'jobs keep failing'$$, 'when the retry finding remains');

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

select pg_temp.fresh(), pg_temp.kill_runs(3);
select ok(not pg_temp.found(), 'kills after announced stops are no failures');
select pg_temp.run('5 min');
select ok(not pg_temp.found(), 'also during the next attempt');
select pg_temp.settle('release', 'a'), pg_temp.kill_runs(20), pg_temp.fail_runs(2, '5 min', '1 s');
select ok(not pg_temp.found(), 'they do not add to two failures, even if the history is trimmed');
select pg_temp.fail_runs(1, '5 min');
select is(
  (select date_trunc('second', duration) from stall_metrics() where kind = 'failing'), '602 s',
  'the third failure is reported, and the stall began with the first');
select pg_temp.kill_runs(1);
select ok(pg_temp.found(), 'a further kill does not hide the failures');
select dead_letter_job(pg_temp.id('a'));
select redrive(array[pg_temp.id('a')]), pg_temp.fail_runs(3, '5 min');
select ok(pg_temp.found(), 'nor do kills before a redrive');

select pg_temp.fresh(), pg_temp.fail_runs(3, '0', '1 s'), pg_temp.kill_runs(1);
select ok(not pg_temp.found(), 'a killed attempt does not make quick failures long');

select pg_temp.fresh(), pg_temp.kill_runs(3, announced => false);
select ok(pg_temp.found(), 'kills without an announcement are failures');
select is_empty('select from stopped_attempt', 'a sweep deletes the records of ended jobs');

select pg_temp.fresh(), pg_temp.fail_runs(2, '5 min'), pg_temp.run('5 min');
select announce_stop(array[job_id], array[token]) from jobs;
select pg_temp.settle('retry', 'a');
select ok(pg_temp.found(), 'a failure that a stopping worker reports counts');

select pg_temp.fresh(), pg_temp.fail_runs(3, '5 min');
insert into job_error (job_id, number, failed_job_id)
select id, 1, id from generate_series(pg_temp.id('a') + 1, pg_temp.id('a') + 5000) id;
select ok(pg_temp.found(), 'the errors of many ended jobs do not hide a job');

select * from finish();
rollback;
