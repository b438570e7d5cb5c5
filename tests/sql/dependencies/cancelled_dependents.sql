-- A job that on_dead cancels is kept as long as the dead job, with the cause, and can be restored.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(22);

select create_queue('q', keep_done => '0', keep_dead => '2 days');
create function pg_temp.put(payload text, other text default null, options jsonb default '{}')
returns void language sql as $$
  select enqueue('q', to_jsonb(put.payload), options => put.options,
    depends_on => array_remove(array[pg_temp.id(other)], null))
$$;
create function pg_temp.run() returns text language sql as $$
  select coalesce(string_agg(payload #>> '{}', ' '), '') from pop('q', 10)
$$;
create function pg_temp.kept(payload text) returns interval language sql as $$
  select keep_until - done_at from done_jobs where job_id = pg_temp.id(kept.payload)
$$;

select pg_temp.put('a');
select pg_temp.put('b', 'a');
select pg_temp.put('c', 'b');
select dead_letter(job_id, token, e'outage\nTraceback') from claim('q', 'w');
select pg_temp.run(), pg_temp.run(), pg_temp.swept();
select is(pg_temp.states(), 'a:dead b:cancelled c:cancelled', 'the dependents have a record');
select is(
  (select keep_until from done_jobs where job_id = pg_temp.id('b')), _until_cause_ends(),
  'it has no end of its own');
select results_eq(
  $$ select state, error from get_result(pg_temp.id('c')) $$,
  $$ values ('cancelled', format(e'job %s died: outage\nTraceback', pg_temp.id('a'))) $$,
  'get_result names the job that failed first, and its error');
select results_eq(
  $$ select reason, detail, blocking_job_id from explain_job(pg_temp.id('c')) $$,
  $$ values ('failed dependency',
    format('the job was cancelled because job %s died: outage', pg_temp.id('a')), pg_temp.id('b')) $$,
  'so does explain_job');

create temp table exported as select array(select * from export_jobs()) as lines;
select discard_dead(queue => 'q');
select is_empty('select from link union all select from done_jobs',
  'discarding the dead job deletes the records and their links');
select import_jobs(lines) from exported;
select is((select blocking_job_id from explain_job(pg_temp.id('c'))), pg_temp.id('b'),
  'an import keeps the cause');

select is(restore_job(pg_temp.id(p)), 'suspended', p || ' is restored')
from string_to_table('c b', ' ') p;
select redrive(queue => 'q');
select is(concat_ws(',', pg_temp.run(), pg_temp.run(), pg_temp.run()), 'a,b,c',
  'restored jobs wait for their dependencies again');
select is(pg_temp.states(), '', 'the restored jobs keep no history');

select pg_temp.put('a');
select pg_temp.put('own', 'a', '{"keep_dead": "1 hour"}');
select pg_temp.put('longer', 'a', '{"keep_done": "3 days"}');
select pg_temp.put('anyway', 'a');
select pg_temp.id('a') as cancelled \gset
select cancel(:cancelled);
select pg_temp.run();
select is(pg_temp.kept('own'), '1 hour', 'the job''s own keep_dead applies');
select is(pg_temp.kept('longer'), '3 days', 'a longer keep_done applies');
select is((select error from get_result(pg_temp.id('own'))), format('job %s was cancelled', :cancelled),
  'a cancelled dependency is a cause too');
select is(restore_job(pg_temp.id('anyway')), 'suspended', 'a job is restored without its dependency');
select resume(pg_temp.id('anyway'));
select is(pg_temp.run(), 'anyway', 'resume runs it');
select set_config('test.ahead', '4 days', true);
select pg_temp.swept();
select is_empty('table link', 'a sweep deletes the links of expired records');

select enqueue_tree('{"queue": "q", "payload": "p", "on_dead": "cancel",
  "children": [{"payload": "x"}, {"payload": "y"}]}');
select pg_temp.take(), pg_temp.settle('ack', 'x', ', ''1'''), pg_temp.settle('dead_letter', 'y');
select is(pg_temp.take() || pg_temp.states(), 'p:cancelled y:dead', 'a parent is cancelled');
select restore_job(pg_temp.id('p')), redrive(queue => 'q');
select pg_temp.take(), pg_temp.settle('dead_letter', 'y');
select is(pg_temp.take() || pg_temp.states(), 'p:cancelled y:dead', 'on_dead still applies');
select is((select outcome from redrive(queue => 'q')), 'redriven', 'its child can return first');
select restore_job(pg_temp.id('p')), resume(pg_temp.id('p'));
select is(pg_temp.take() || pg_temp.settle('ack', 'y', ', ''2''') || pg_temp.take(), 'yackedp',
  'once restored, it waits for its redriven child');
select is((select array_agg(result) from child_results(pg_temp.id('p'))), '{1,2}',
  'it has the results of both children');

select pg_temp.put('dies', options => '{}');
select enqueue('q', '"held"', depends_on => array[pg_temp.id('dies')], on_dead => 'hold');
select dead_letter_job(pg_temp.id('dies'), 'no card');
select pg_temp.take();
select matches((select detail from explain_job(pg_temp.id('held')) limit 1), 'died: no card',
  'explain_job has the error for a held job too');

select * from finish();
rollback;
