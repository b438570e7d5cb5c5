-- When a producer can take the external id of a job that on_dead has cancelled.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(26);

select create_queue('q', keep_done => '0');
create function pg_temp.put(name text, keep_done text default '0', depends_on bigint[] default null)
returns text language sql as $$
  select outcome from enqueue('q', to_jsonb(name), depends_on => depends_on,
    options => jsonb_build_object('external_id', name, 'keep_done', keep_done))
$$;
create function pg_temp.state(name text) returns text language sql as $$
  select state from get_job_by_external_id('q', name)
$$;

select pg_temp.put('first');
select pg_temp.put(name, '0', array[pg_temp.id('first')])
from string_to_table('single batch restored exported', ' ') name;
select pg_temp.put('kept', '1 hour', array[pg_temp.id('first')]);
select dead_letter_job(pg_temp.id('first'), 'outage'), pg_temp.take();
create temp table old as select payload #>> '{}' as name, job_id from done_jobs;

select is(pg_temp.state('single'), 'cancelled', 'the id names the cancelled job');
select is(pg_temp.put('first'), 'existing', 'a dead job keeps its id');
select is(pg_temp.put('single', '0', array[pg_temp.id('first')]), 'existing',
  'a repeated submission finds the cancelled dependent of the dead job');
select is(outcome, 'existing', 'also in a batch')
from enqueue_many('q', '{1}', depends_on => array[pg_temp.id('first')],
  options => '{"items": [{"external_id": "batch"}]}');
select is(pg_temp.put('single'), 'inserted', 'a producer takes the id of a cancelled dependent');
select is(pg_temp.put('single'), 'existing', 'the new job has the id');
select is(pg_temp.state('single'), 'ready', 'and a lookup finds it');
select results_eq(
  $$ select outcome from enqueue_many('q', '{1,2}',
    options => '{"items": [{"external_id": "batch"}, {"external_id": "batch"}]}') $$,
  array['inserted', 'existing'], 'a batch takes the id once');
select results_eq(
  $$ select r.state, r.error like '%outage' from old o, get_result(o.job_id) r
    where o.name = 'single' $$,
  $$ values ('cancelled', true) $$, 'history keeps the old job and its cause');

select is(restore_job(job_id), 'duplicate', 'the old job cannot run beside the new one')
from old where name = 'single';
select from pop('q', 10);
select is(restore_job(job_id), 'duplicate', 'nor after it') from old where name = 'single';

select is(restore_job(job_id), 'suspended', 'a job whose id nobody took can be restored')
from old where name = 'restored';
select is(pg_temp.put('restored'), 'existing', 'and keeps its id');

select is(pg_temp.put('kept'), 'inserted', 'keep_done does not keep the id');

select pg_temp.put('by hand', '1 hour');
select cancel(pg_temp.id('by hand'));
select is(pg_temp.put('by hand'), 'inserted', 'nor that of a job that cancel has ended');

create temp table exported as select array(select * from export_jobs()) as lines;
select purge_queue('q'), discard_dead(queue => 'q');
select discard_done(job_id) from done_jobs;
select import_jobs(lines) from exported;
select is(restore_job(pg_temp.id('single')), 'duplicate', 'an import keeps that a job was replaced');
select is(pg_temp.state('exported'), 'cancelled', 'and the id of a job that was not');
select is(pg_temp.put('exported'), 'inserted', 'which a producer can still take');

select create_queue('trees');
create function pg_temp.put_tree() returns text language sql as $$
  select string_agg(outcome, ' ') from enqueue_tree('{
    "queue": "trees", "payload": "root", "on_dead": "cancel", "options": {"external_id": "root"},
    "children": [{
      "payload": "child", "on_dead": "cancel", "options": {"external_id": "child"},
      "children": [{"payload": "leaf", "options": {"external_id": "leaf"}}]}]}')
$$;
select is(pg_temp.put_tree(), 'inserted inserted inserted', 'a tree has external ids');
select dead_letter_job(pg_temp.id('leaf'), 'outage'), pg_temp.take('trees'), pg_temp.take('trees');
select is(state, 'cancelled', 'its root is cancelled') from get_job_by_external_id('trees', 'root');
select is(pg_temp.put_tree(), 'existing', 'it keeps its id while the dead leaf has one');
select is(pg_temp.take('trees'), '', 'so that no parent runs without its child');
select discard_dead(queue => 'trees');
select is(pg_temp.put_tree(), 'inserted inserted inserted', 'and then can be submitted again');

select purge_queue('q');
select pg_temp.put('charge');
select pg_temp.put('ship', '0', array[pg_temp.id('charge')]);
select pg_temp.put('mail', '1 hour', array[pg_temp.id('charge')]);
select dead_letter_job(pg_temp.id('charge'), 'outage');
select is(pg_temp.put('ship', '0', array[pg_temp.id('charge')]), 'existing',
  'a repeated submission finds a dependent that no claim has cancelled yet');
select redrive(array[pg_temp.id('charge')]);
select from pop('q');
select is(pg_temp.state('ship'), 'ready', 'the repetition has not cancelled the dependent');
select is(pg_temp.state('mail'), 'ready', 'nor the one with keep_done');

select * from finish();
rollback;
