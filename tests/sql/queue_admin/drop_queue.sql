-- drop_queue: preconditions, what is deleted and kept, and reuse of the name.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(51);

-- An empty queue.
select create_queue('q', keep_done => '0');
select is(drop_queue('q'), 0::bigint, 'an empty queue is dropped');
select is_empty($$ select * from queues $$, 'it is not listed any more');
select is((select count(*) from lane), 0::bigint, 'its lanes are deleted');
select throws_ok(format('select %s', call), 'JQ001', null, call || ': no such queue any more')
from unnest(array['enqueue(''q'')', 'enqueue_many(''q'', ''{}'')', 'claim(''q'', ''w'')',
  'pop(''q'')', 'alter_queue(''q'')', 'drop_queue(''q'')', 'next_run_at(''q'')']) call;

-- A queue with jobs requires force.
create function pg_temp.rejects_drop(what text) returns text language sql as
  $$ select throws_ok('select drop_queue(''q'')', 'JQ004', null, what || ' prevents the drop') $$;
select create_queue('q', retry_delay => '1 h', keep_done => '10 days', keep_dead => '10 days');
select enqueue('q', '"dead"');
select pg_temp.rejects_drop('a ready job');
create temp table held as select job_id, token from claim('q', 'w');
select pg_temp.rejects_drop('a running job');
select retry(job_id, token) from held;
select pg_temp.rejects_drop('a scheduled job');
select suspend(job_id) from held;
select pg_temp.rejects_drop('a suspended job');
select enqueue('q', priority => -32768);
select cancel(job_id) from held;
select pg_temp.rejects_drop('a job of the lowest priority');
select enqueue('q', priority => 32767);
select cancel(job_id) from jobs where priority < 0;
select pg_temp.rejects_drop('a job of the highest priority');
select is((select count(*) from queues where queue = 'q'), 1::bigint, 'the queue remains');
select is((select count(*) from jobs), 1::bigint, 'its job remains');
select throws_ok(
  $$ select drop_queue('q', force => null) $$, '22023', null, 'force null is rejected');
select throws_ok($$ select drop_queue(null) $$, '22023', null, 'a null queue is rejected');
select throws_ok(
  $$ select drop_queue('nowhere', force => true) $$, 'JQ001', null, 'an unknown queue is rejected');

-- A queue in use as a dead-letter queue.
select create_queue('letters', keep_done => '0');
select create_queue('sender', keep_done => '0', dead_letter_queue => 'letters');
select throws_ok(
  format('select drop_queue(''letters'', force => %L)', force), 'JQ004', null,
  format('a queue that takes dead letters is rejected, force %s', force))
from unnest(array[false, true]) force;
select alter_queue('sender', reset => '{dead_letter_queue}');
select is(drop_queue('letters'), 0::bigint, 'an unused dead-letter queue is dropped');
select create_queue('letters', keep_done => '0');
select alter_queue('sender', dead_letter_queue => 'letters');
select is(drop_queue('sender'), 0::bigint, 'a queue that has a dead-letter queue is dropped');
select is(drop_queue('letters'), 0::bigint, 'its dead-letter queue can then be dropped');

-- With force.
select purge_queue('q');
select enqueue('q', '"dead"');
select dead_letter(job_id, token) from claim('q', 'w');
select enqueue('q', '"done"');
select ack(job_id, token, '"result"') from claim('q', 'w');
create temp table ended as select * from all_jobs where state in ('dead', 'done', 'cancelled');
select alter_queue('q', keep_dead => '20 days');
select create_queue('stays', keep_done => '0');
select enqueue('stays', dedup_key => 'k');
select enqueue('q', '"runs"', dedup_key => 'k');
truncate held; insert into held select job_id, token from claim('q', 'w');
select enqueue_many('q', array['1', '2']::jsonb[], delays => array[null, '1 h']::interval[]);
select pause_queue('q');
select id as old_id from queue where name = 'q' and current \gset
select is(drop_queue('q', force => true), 3::bigint, 'force deletes the live jobs');
select is((select string_agg(queue, ' ') from jobs), 'stays', 'other queues keep their jobs');
select is((select h.outcome from held, heartbeat(job_id, token) h), 'gone',
  'heartbeat returns gone');
select is((select ack(job_id, token) from held), 'gone', 'ack returns gone');
select set_eq(
  $$ select * from all_jobs where state in ('dead', 'done', 'cancelled') $$,
  $$ select * from ended $$, 'dead and done jobs stay, and none is added');
select results_eq(
  $$ select state, result from list_jobs('q') order by state $$,
  $$ values ('cancelled', null::jsonb), ('cancelled', null), ('dead', null),
       ('done', '"result"') $$,
  'list_jobs accepts the dropped name');
select is((select count(*) from dedup), 1::bigint, 'its dedup keys are gone, others stay');
select is_empty(
  format('select from mark where _queue_of(lane_id) = %s', :old_id), 'its watermarks are deleted');

-- Inserts jobs as a producer would that commits after the drop.
create function pg_temp.orphans(n int, queue text default 'q') returns void language sql as $$
  insert into pgq_sql.job (lane_id, run_at, enqueued_at, settings, dedup_key, payload)
  select _lane_id(q.id), pgq_sql._now(), pgq_sql._now(), q.version, 'orphan', '"orphan"'
  from (select id, max(version) as version from pgq_sql.queue where name = orphans.queue group by id
        order by id desc limit 1) q, generate_series(1, n)
$$;
select pg_temp.orphans(3);
select is(pg_temp.swept(2), '{"dropped": 2}', 'a sweep ends at most n jobs of a dropped queue');
select is(pg_temp.swept(), '{"dropped": 1}', 'the next sweep ends the rest');
select results_eq(
  $$ select reason, error, count(*) from dead_jobs
     where payload = '"orphan"' and queue = 'q' group by 1, 2 $$,
  $$ values ('queue dropped', null::text, 3::bigint) $$,
  'orphans die with the reason queue dropped');
select throws_ok(
  $$ select redrive(queue => 'q') $$, 'JQ001', null, 'orphans cannot be redriven');
select is(discard_dead(queue => 'q', n => 1), 1::bigint, 'orphans can be discarded by queue name');

select create_queue('letters', keep_done => '0');
select create_queue('sender', keep_done => '0', dead_letter_queue => 'letters');
select drop_queue('sender');
select pg_temp.orphans(1, 'sender');
select drop_queue('letters');
select is(pg_temp.swept(), '{"dropped": 1}',
  'sweep ends an orphan whose dead-letter queue was dropped');
select is(
  (select reason from dead_jobs where queue = 'sender'), 'queue dropped',
  'that orphan goes to dead_jobs');
select discard_dead(queue => 'sender');

-- Reusing the name.
select is(create_queue('q', keep_done => '0', max_attempts => 3), true, 'another queue can have the name');
select results_eq(
  $$ select max_attempts, keep_done, paused from queues where queue = 'q' $$,
  $$ values (3, interval '0', false) $$, 'the new queue inherits no settings');
select is(
  (select outcome from enqueue('q', '"new"', dedup_key => 'k')), 'inserted',
  'it inherits no dedup keys');
select results_eq(
  $$ select payload from claim('q', 'w', 10) $$, $$ values (jsonb '"new"') $$,
  'claims return only its own jobs');
select is_empty($$ select * from redrive(queue => 'q') $$,
  'redrive ignores the old queue''s dead jobs');
select is(discard_dead(queue => 'q'), 0::bigint, 'discard_dead ignores them');
select throws_ok(
  format('select redrive(array[%s])', (select min(job_id) from dead_jobs)), 'JQ001', null,
  'they cannot be redriven by id');

-- Retention follows the last settings of the dropped queue.
select set_config('test.ahead', '11 days', true);
select pg_temp.swept();
select is(
  (select count(*) from dead_jobs), 3::bigint, 'dead jobs remain for keep_dead');
select is((select count(*) from done_jobs), 0::bigint, 'done jobs disappear after keep_done');
select set_config('test.ahead', '21 days', true);
select is(pg_temp.swept() ->> 'purged', '3', 'dead jobs are purged after keep_dead');

select * from finish();
rollback;
