-- An external id that is assigned to a job after it has gone to a dead-letter queue.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(9);

select create_queue('letters', keep_done => '0'), create_queue('q', keep_done => '0', dead_letter_queue => 'letters');
create function pg_temp.put(external_id text) returns text language sql as $$
  select outcome from enqueue('q', dedup_key => 'k', dedup_for => '1 day', expires_in => '1 s',
    options => jsonb_build_object('external_id', external_id))
$$;
create temp view named as select queue, job_id from get_job_by_external_id('q', 'late');
create temp view live as select queue, job_id from jobs;

-- The job expires, so it has never failed.
select pg_temp.put('first'), set_config('test.ahead', '2 s', true), pg_temp.swept();
select is(pg_temp.put('late'), 'existing', 'the window is open');
select set_config('test.ahead', '1 h', true), pg_temp.swept();
select results_eq('table named', 'table live', 'the id names the dead letter');
select is(get_external_ids(job_id), '{first,late}', 'the dead letter has both ids') from live;
select results_eq($$ select queue, job_id from find_jobs('{"external_id": "late"}') $$, 'table live',
  'a filter finds it');
select is(
  array(select (r ->> 'job_id')::bigint from export_jobs() line, cast(line as jsonb) r
    where r ->> 'type' = 'external_id'),
  array[job_id, job_id], 'an export has both ids')
from live;
select redrive_queue('letters');
select results_eq('table named', $$ select * from live where queue = 'q' $$, 'the id names the replay');
select dead_letter_job(job_id) from live;
select results_eq('table named', $$ select * from live where queue = 'letters' $$,
  'and then its dead letter');
select pop('letters');
select is_empty('table named', 'the id is free when that has ended');
select set_config('test.ahead', '2 days', true), pg_temp.swept();
select is_empty('table job_external_id', 'a sweep deletes it');

select * from finish();
rollback;
