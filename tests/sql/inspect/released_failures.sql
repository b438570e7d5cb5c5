-- A job that was released after a failure is retrying, although it has used no attempt.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(24);

-- Runs each due job of q, saves one more retry and releases the job.
create function pg_temp.own_retry(error text, delay interval default null) returns void
language sql as $$
  select save_retry_state(job_id, token,
      1 + coalesce((select retries from get_retry_state(job_id)), 0), error => error),
    release(job_id, token, delay)
  from claim('q', 'w', 10)
$$;
-- Returns the distinct numbers of retrying jobs that the functions report, so one if they agree.
create function pg_temp.retrying() returns bigint[] language sql as $$
  select array_agg(distinct n) from unnest(array[
    (select retrying from count_substates('q')),
    (select coalesce(sum(count), 0)::bigint from count_retrying_by_error('{"queue": "q"}')),
    (select coalesce(sum(retrying), 0)::bigint from task_stats('q')),
    (select retrying from queue_metrics() where queue = 'q'),
    (select count(*) from find_jobs('{"queue": "q", "state": "retrying"}'))]) n
$$;
create function pg_temp.findings() returns setof text language sql as $$
  select detail from doctor() where finding = 'jobs keep failing'
$$;

select create_queue('q', keep_done => '1 day');
select job_id as id from enqueue('q', headers => '{"task": "t"}') \gset

-- Retries that the consumer counts.
select pg_temp.own_retry(null);
select is(pg_temp.retrying(), '{0}', 'a job that polls is not retrying');
select pg_temp.own_retry('no user 1');
select is(pg_temp.retrying(), '{1}', 'a due job is retrying after an error');
select is_empty('select pg_temp.findings()', 'one failure is no finding');
select pg_temp.own_retry('no user 2', '1 hour');
select is(pg_temp.retrying(), '{1}', 'a scheduled job is retrying too');
select results_eq('select pattern, example, max_attempt from count_retrying_by_error()',
  $$values ('no user #', 'no user 2', 2)$$, 'it is counted under its last error');
select is(retrying_attempts, 2, 'the metrics count its failures') from queue_metrics();
select enqueue('q', delay => '1 day');
select is(array(select job_id from change_jobs('promote', '{"queue": "q", "state": "retrying"}')),
  array[:id]::bigint[], 'a filter promotes it, and no other scheduled job');
select pg_temp.own_retry('no user 3') from generate_series(3, _failure_threshold());
select results_eq('select pg_temp.findings()',
  array[format('1 or more jobs have failed %s or more times, such as job %s',
    _failure_threshold(), :id)],
  'doctor reports a job that keeps failing');
select token from claim('q', 'w') \gset
select is(pg_temp.retrying(), '{0}', 'a running job is not retrying');
select release(:id, :token);
select is(pg_temp.retrying(), '{1}', 'a release alone does not end the substate');
select suspend(:id);
select is(pg_temp.retrying(), '{0}', 'a suspended job is not retrying');
select resume(:id), pg_temp.own_retry(null, '1 hour');
select is(pg_temp.retrying(), '{0}', 'a retry without an error ends the substate');
select is_empty('select pg_temp.findings()', 'it ends the finding too');
select promote(:id);
select retry(job_id, token, 'crash', delay => '0') from claim('q', 'w');
select pg_temp.own_retry('again');
select is(retrying_attempts, 2, 'the metrics add attempts and failures') from queue_metrics();

-- A job that returns to its queue starts afresh.
select cancel(:id), restore_job(:id);
select is(pg_temp.retrying(), '{0}', 'a restored job is not retrying');
select promote(:id), pg_temp.own_retry('e'), dead_letter_job(:id), redrive(array[:id]);
select is(pg_temp.retrying(), '{0}', 'a redriven job is not retrying');

-- As in earlier releases, the failure of a step does not count.
select fail_step(job_id, token, 'ship', 99), release(job_id, token) from claim('q', 'w');
select is(pg_temp.retrying(), '{0}', 'a job whose step has failed is not retrying');

-- Waits.
select purge_queue('q');
select job_id as id from enqueue('q') \gset
select pg_temp.own_retry('e');
set local test.ahead = '1 s';
select wait_for(job_id, token, 'paid') from claim('q', 'w');
select is(pg_temp.retrying(), '{0}', 'a job that has reached a wait is not retrying');
select is(awaiting_signal, 1::bigint, 'it awaits the signal') from count_substates('q');
select signal(:id, 'paid');
select is(pg_temp.retrying(), '{0}', 'the signal does not make it retrying');
set local test.ahead = '2 s';
select wait_for(job_id, token, 'paid'), save_retry_state(job_id, token, 2, error => 'e'),
  release(job_id, token, '1 hour')
from claim('q', 'w');
select is(pg_temp.retrying(), '{1}', 'a failure after the wait does');

-- Parents.
select purge_queue('q'), create_queue('children');
select job_id as id from enqueue('q') \gset
select pg_temp.own_retry('e');
select enqueue('children', parent_id => job_id), ack(job_id, token) from claim('q', 'w');
set constraints all immediate;
select ack(job_id, token) from claim('children', 'w');
select is(state, 'ready', 'a parent is due again after its children') from get_job(:id);
select is(pg_temp.retrying(), '{0}', 'its ack has ended the substate');
select is(retries, 1, 'it keeps the number of its retries') from get_retry_state(:id);

select * from finish();
rollback;
