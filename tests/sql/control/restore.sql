-- restore_job and discard_done.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(40);
select create_queue('q', keep_done => '1 day');
create temp view stored as select to_jsonb(j) - 'id' - 'settings' - 'lane_id' as fields from job j;

-- Settings, also across an export.
select enqueue('q', '"a"', priority => 3, delay => '1 h', max_attempts => 2, visibility_timeout =>
  '1h', expires_in => '2h', retry_backoff => 'fixed', retry_factor => 3, retry_delay => '1s',
  retry_max_delay => '2s', retry_jitter => '[1,1]', dedup_key => 'k', group_key => 'g', headers =>
  '{"h":1}', options => '{"keep_done":"2d"}');
create temp table original as table stored;
select is(restore_job(pg_temp.id('a')), 'live', 'a live job is not restored');
select cancel(pg_temp.id('a'));
-- Another id makes the import copy the job.
select count(*) from import_jobs(array(
  select (line::jsonb || case when line::jsonb ? 'payload' then '{"id": 0}' else '{}' end::jsonb)::text
  from export_jobs('{q}') line));
select is(restore_job(pg_temp.id('a')), 'restored', 'a cancelled job is restored');
select is((table stored), (table original), 'it has all its settings and its run time');
select is((select priority from jobs), 3, 'it has its priority');
select is(restore_job((select job_id from done_jobs)), 'duplicate', 'it holds its key again');
select is(
  discard_done((select job_id from done_jobs)),
  'discarded', 'a duplicate stays in history');
select is(discard_done(pg_temp.id('a')), 'live', 'a live job is not discarded');
select purge_queue('q');

-- Groups and leases.
select pg_temp.put_group('b c', 'g');
create temp table old_lease as select * from claim('q', 'w');
select cancel(pg_temp.id('b')), restore_job(pg_temp.id('b'));
select is(pg_temp.take(), 'c', 'a restored job joins the end of its group');
select pg_temp.settle('ack', 'c');
select is(pg_temp.take(), 'b', 'it runs next');
select is((select attempt from jobs), 1, 'its attempts restart');
select is((select ack(job_id, token) from old_lease), 'lost', 'the old lease is rejected');
select is(restore_job(pg_temp.id('c')), 'done', 'a done job is not restored');
select pg_temp.settle('dead_letter', 'b');
select is(restore_job(pg_temp.id('b')), 'dead', 'a dead job is not restored');
select redrive(array[pg_temp.id('b')]);
select cancel(pg_temp.id('b')), discard_done(pg_temp.id('b')), discard_done(pg_temp.id('c'));
select is(pg_temp.states(), '', 'done and cancelled jobs are discarded');
select is((select count(*) from job_error), 0::bigint, 'their errors are deleted');

-- Trees and dependencies.
select enqueue_tree('{"queue": "q", "payload": "parent", "children": [{"payload": "child"}]}');
select cancel_tree(pg_temp.id('parent'));
select throws_ok(
  $$ select restore_job(pg_temp.id('child')) $$,
  'JQ003', null, 'a child needs a live parent');
select is(restore_job(pg_temp.id('parent')), 'restored', 'a parent is restored');
select is(restore_job(pg_temp.id('child')), 'live', 'its child has returned with it');
select is(pg_temp.take(), 'child', 'the parent waits for the child again');
select pg_temp.settle('ack', 'child');
select is(pg_temp.take(), 'parent', 'the parent runs after the child');
select enqueue('q', '"first"');
select enqueue('q', '"held"', depends_on => array[pg_temp.id('first')], on_dead => 'hold');
select enqueue('q', '"dependent"', depends_on => array[pg_temp.id('first')]);
select cancel(pg_temp.id('first'));
select is(pg_temp.take(), '', 'the dependents do not run');
select is(restore_job(pg_temp.id('first')), 'restored', 'a dependency is restored');
select is(
  restore_job(pg_temp.id('dependent')),
  'live', 'a dependent that kept its links has returned with it');
select is(pg_temp.take(), 'first', 'a held job waits for the restored job');
select pg_temp.settle('ack', 'first');
select is(pg_temp.take(), 'held dependent', 'both then run');

-- External ids, run-time limits and retention chosen by the ack.
select create_queue('x', keep_done => '1 day');
select cancel(job_id)
from enqueue('x', '"x"', options => '{"external_id": "e", "max_run_time": "5 s"}');
select set_config('test.ahead', '1 h', true), pg_temp.swept();
select restore_job(pg_temp.id('x'));
select is(state, 'ready', 'the external id follows the job') from get_job_by_external_id('x', 'e');
select is(cancel(pg_temp.id('x')) || ' ' || restore_job(pg_temp.id('x')), 'cancelled restored',
  'a job can be restored again');
select ok(lease_until <= _now() + '5 s', 'max_run_time still applies') from claim('x', 'w');
select pg_temp.settle('ack_and_keep', 'x', $$, '100 days' $$);
select is(discard_done(pg_temp.id('x')), 'discarded', 'a job that its ack kept is discarded');
select is(outcome, 'inserted', 'discarding frees the external id')
from enqueue('x', options => '{"external_id": "e"}');

-- Round robin.
select create_queue('r', keep_done => '1 day', options => '{"group_order": "round_robin"}');
select pg_temp.put_group('r1 r2 r3', 'g', 'r'), pg_temp.put_group('s1', 'h', 'r');
select cancel(pg_temp.id('s1')), dead_letter_job(pg_temp.id('r1')), sweep_queue('r');
select is(pg_temp.take('r', 1), 'r2', 'round robin passes a dead-lettered job');
select restore_job(pg_temp.id('s1')), pg_temp.settle('ack', 'r2');
select is(pg_temp.take('r', 1), 's1', 'a restored job joins the round');
select is(pg_temp.take('r', 1), 'r3', 'the other group continues');

-- History of release 0001, expired history and dropped queues.
select cancel(job_id) from enqueue('q', '"old"');
update done_job set restore_data = null where payload = '"old"';
select is(restore_job(pg_temp.id('old')), 'restored', 'a job without restore_data is restored');
select is((select keep_done from job where payload = '"old"'),
  (select keep_done from queue where name = 'q' and current), 'with the keep_done of its queue');
select cancel(pg_temp.id('old')), drop_queue('q', force => true);
select throws_ok(
  $$ select restore_job(pg_temp.id('old')) $$,
  'JQ001', null, 'the queue must exist');
select set_config('test.ahead', '2 days', true);
select is(restore_job((select max(id) from done_job)), 'gone', 'expired history is not restored');
select is(discard_done(0), 'gone', 'an unknown job is gone');
select throws_ok($$ select restore_job(null) $$, '22023', null, 'restore_job rejects null');
select throws_ok($$ select discard_done(null) $$, '22023', null, 'discard_done rejects null');

select * from finish();
rollback;
