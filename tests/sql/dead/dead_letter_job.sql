-- dead_letter_job.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(13);
select create_queue('q', keep_done => '0');
select pg_temp.put_group('a b c d', 'g');
select pg_temp.take();
select is(dead_letter_job(pg_temp.id('a')), 'running', 'a running job is not changed');
select is(dead_letter_job(pg_temp.id('b'), 'spam'), 'dead', 'a job that waits for its group dies');
select is(
  (select concat_ws(' ', reason, error, attempt) from dead_jobs),
  'failed spam 0', 'it has the error and uses no attempt');
select is(dead_letter_job(pg_temp.id('b')), 'gone', 'a dead job is not live');
select is(pg_temp.take(), '', 'the running job keeps the slot');
select pg_temp.settle('ack', 'a');
select dead_letter_job(pg_temp.id('c'));
select is(pg_temp.take(), 'd', 'the group continues after its first job dies');
select pg_temp.settle('ack', 'd'), discard_dead(queue => 'q');

select enqueue_tree('{"queue": "q", "payload": "parent", "children": [{"payload": "child"}]}');
select dead_letter_job(pg_temp.id('parent'));
select is(pg_temp.states(), 'parent:dead child:dead', 'descendants die with their parent');
select redrive(array[pg_temp.id('parent')]);
select is(pg_temp.take(), 'child', 'a redriven parent waits for its child');

select create_queue('letters', keep_done => '0'), create_queue('source', keep_done => '0', dead_letter_queue => 'letters');
select suspend(job_id) from enqueue('source', '"e"', dedup_key => 'k');
select is((select count(*) from dedup_keys), 1::bigint, 'a suspended job holds its key');
select dead_letter_job(pg_temp.id('e'));
select is((select payload ->> 'payload' from pop('letters')), 'e', 'the dead-letter queue applies');
select is((select count(*) from dedup_keys), 0::bigint, 'the key is released');
select throws_ok($$ select dead_letter_job(null) $$, '22023', null, 'null is rejected');

select dead_letter_job(job_id, 'new') from enqueue('q', '"f"', options => '{"last_error": "old"}');
select is(array(select error from get_job_errors(pg_temp.id('f'))), '{old,new}',
  'the error is added to the history');

select * from finish();
rollback;
