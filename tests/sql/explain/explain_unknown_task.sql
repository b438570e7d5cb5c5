-- explain_job reports an unknown task only if the job's last claim ended for that reason.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(4);

create function pg_temp.why(job_id bigint) returns text[] language sql as $$
  select array_agg(reason) from explain_job(job_id) where reason <> 'no live worker'
$$;
select create_queue('q', visibility_timeout => '1 min');
select enqueue('q', headers => '{"task": "t"}');
select retry(job_id, token, 'unknown task t', '1 hour') from claim('q', 'w');
select is(pg_temp.why(1), '{backoff,unknown task}', 'the worker did not know the task');

-- The job keeps its error through the next claim. After an import into a server whose clock is
-- behind, it has both an expired lease and a run time in the future.
select set_config('test.ahead', '1 hour', true);
select claim('q', 'newer');
select set_config('test.ahead', '2 hours', true);
create temp table file as select array(select export_jobs('{q}')) as lines;
select drop_queue('q', force => true);
select set_config('test.ahead', '0', true);
select count(*) from import_jobs((select lines from file));
select is(pg_temp.why(max(job_id)), '{lease expired,backoff}', 'a later worker may have known it')
from jobs;

-- A worker can also release the job, which stores no error.
select create_queue('released');
select job_id as id from enqueue('released', headers => '{"task": "t"}') \gset
select s.outcome
from claim('released', 'w') c, settle_and_claim('{}', 'w', 0, array[c.job_id], array[c.token],
  actions => '{release}', errors => '{unknown task}', delays => '{1 hour}') s;
select ok('unknown task' = any (pg_temp.why(:id)), 'a release reports an unknown task');
select set_config('test.ahead', '1 hour', true);
select release(job_id, token, '1 hour') from claim('released', 'newer');
select ok('unknown task' <> all (pg_temp.why(:id)), 'the next claim ends that report');

select * from finish();
rollback;
