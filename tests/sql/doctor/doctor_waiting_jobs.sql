-- Which jobs doctor counts as waiting: not the running or suspended ones, but the one at the tail.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(15);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;
create function pg_temp.found(finding text) returns boolean language sql as $$
  select exists (select from doctor() d where d.finding = found.finding)
$$;
create function pg_temp.fresh() returns void language sql as $$
  select drop_queue(q.name, force => true) from queue q where q.current;
  select create_queue('q', visibility_timeout => '1 day', group_limit => 2, dead_group => 'block',
    retry_delay => '0', options => '{"max_backlog": 1}');
$$;

select pg_temp.fresh(), pg_temp.put_group('a1 a2', 'a'), pg_temp.take(), pg_temp.pass('10 min');
select ok(not pg_temp.found('backlog above threshold'), 'running jobs are no backlog');
select set_group_limits('q', 'other', 1);
select ok(not pg_temp.found('backlog above threshold'), 'nor are they under group limits');
select pause_group('q', 'a');
select ok(not pg_temp.found('paused group'), 'running jobs do not wait for the end of a pause');
select pg_temp.settle('dead_letter', 'a1');
select ok(not pg_temp.found('blocked group'), 'a running job does not wait behind a dead one');
select pg_temp.settle('release', 'a2');
select ok(pg_temp.found('blocked group'), 'a released job does');

select pg_temp.fresh(), pg_temp.put_group('b1', 'b'), pg_temp.settle('release', pg_temp.take());
select pg_temp.pass('10 min'), pg_temp.swept(), pause_group('q', 'b');
select is(_queue_tail(_queue_of(lane_id), _now()), run_at, 'a slot holder is at the tail') from job
where id = pg_temp.id('b1');
select ok(pg_temp.found('paused group'), 'it waits for the end of the pause');

select pg_temp.fresh(), enqueue('q', '"c1"'), enqueue('q', '"c2"');
select pg_temp.pass('10 min'), pg_temp.swept();
select ok(pg_temp.found('backlog above threshold'), 'the job at the tail belongs to the backlog');

select pg_temp.fresh(), enqueue('q', '"t"', headers => '{"task": "new"}');
select pg_temp.settle('retry', pg_temp.take(), $$, error => 'unknown task new'$$);
select ok(pg_temp.found('unknown task'), 'a worker did not know the task of a job');
select suspend(pg_temp.id('t'));
select ok(not pg_temp.found('unknown task'), 'a suspended job needs no worker');
select resume(pg_temp.id('t'));
select is(pg_temp.take(), 't', 'another worker claims the job');
select ok(not pg_temp.found('unknown task'), 'that worker may know the task');
select pg_temp.pass('1 min');
select is(
  (select duration from stall_metrics() where kind = 'unknown_task'), '0',
  'so the running job is no stall');

select pg_temp.fresh(), enqueue_outbox('q', 'mails', '"o"');
select retry(job_id, token, delay => '0') from claim('q', 'w');
select retry(job_id, token, delay => '0') from claim('q', 'w');
select ok(not pg_temp.found('outbox fails'), 'two failed deliveries are not reported');
select retry(job_id, token, delay => '1 min') from claim('q', 'w');
select ok(pg_temp.found('outbox fails'), 'the third is, while the job waits for its retry');

select * from finish();
rollback;
