-- purge_history: which jobs are deleted, and that they leave no trace.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(13);

select create_queue('q', retry_delay => '0'), create_queue('other');
select is(purge_history('q'), 0::bigint, 'a new queue has no history');

select enqueue('q', '"done"', options => '{"external_id": "e"}');
select pg_temp.take(), pg_temp.settle('retry', 'done', ', error => ''secret''');
select enqueue('q', '"long"', options => '{"keep_done": "30 days"}');
select enqueue('q', '"expired"', options => '{"keep_done": "1 s"}');
select pg_temp.take(), pg_temp.settle('ack', 'done long expired');
select cancel(job_id) from enqueue('q', '"cancelled"');
select enqueue('q', '"dead"'), enqueue('other', '"other"');
select enqueue('q', '"dependent"', depends_on => array[pg_temp.id('dead')]);
select dead_letter_job(pg_temp.id('dead')), pg_temp.take(), pop('other');
select enqueue('q', '"live"'), set_config('test.ahead', '2 s', true);
select pg_temp.id('done') as done \gset

select is(purge_history('q', 0), 0::bigint, 'n can be 0');
select is(purge_history('q', 1), 1::bigint, 'n limits the call');
select is(purge_history('q'), 3::bigint, 'the rest includes a job that the views no longer show');
select is(pg_temp.states(), 'dead:dead other:done dependent:cancelled live:ready',
  'unfinished work and other queues stay');
select is_empty(format('select from job_error where job_id = %s', :done), 'the errors are deleted');
select is(outcome, 'inserted', 'the external id is free')
from enqueue('q', options => '{"external_id": "e"}');

select drop_queue('other'), create_queue('other');
select enqueue_many('other', array_fill('0'::jsonb, '{10001}'));
select count(*) from generate_series(1, 11) i, pop('other', 1000 + 0 * i);
select drop_queue('other');
select is(purge_history('other'), 10002::bigint, 'one call purges all dropped queues of the name');
select is(purge_history('other'), 0::bigint, 'and can be repeated');
select is((select count(*) from done_job), 1::bigint, 'only the cancelled dependent is stored');

select throws_ok($$ select purge_history('nowhere') $$, 'JQ001', null, 'an unknown queue');
select throws_ok($$ select purge_history(null) $$, '22023', null, 'a null queue');
select throws_ok($$ select purge_history('q', -1) $$, '22023', null, 'a negative n');

select * from finish();
rollback;
