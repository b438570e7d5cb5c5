-- save_retry_state and get_retry_state, and how long the stored values remain.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(44);

create function pg_temp.stored(job_id bigint) returns text language sql as $$
  select concat_ws(' ', retries, failures, state) from get_retry_state(job_id)
$$;
-- Enqueues and claims a job, and saves its first retry. Returns the job's id.
create function pg_temp.failed_once(queue text, key text default null) returns bigint
language sql as $$
  select enqueue(queue, dedup_key => key);
  select job_id from claim(queue, 'w') where save_retry_state(job_id, token, 1, '7', 'e') = 'saved'
$$;

select create_queue('q', keep_done => '0', max_payload => 1000, max_attempts => 2), enqueue('q');
select claim('q', 'w');

-- Invalid input.
select throws_ok(format('select save_retry_state(%s)', arguments), '22023', null, arguments)
from unnest(array['null, 1, 1', '1, null, 1', '1, 1, null', '1, 1, -1']) arguments;
select throws_ok('select get_retry_state(null)', '22023', null, 'the job id is required');
select throws_ok(
  $$select save_retry_state(1, 1, 1, to_jsonb(repeat('x', 66535)), 'e')$$, 'JQ007', null,
  'the state may not exceed max_payload by more than 65536 bytes');
select is_empty('select from get_retry_state(1)', 'a job has no row until a call succeeds');
select is(save_retry_state(1, 1, 0, to_jsonb(repeat('x', 66534))), 'saved', 'the limit fits');

-- Counts and errors.
select is(save_retry_state(1, 1, 1, '{"page": 2}', 'first'), 'saved', 'the holder saves a retry');
select is(pg_temp.stored(1), '1 1 {"page": 2}', 'an error counts as a failure');
select results_eq('select state, attempt, last_error from jobs',
  $$values ('running', 1, 'first')$$, 'the job keeps its lease and gets the error');
select is(get_progress(1), null, 'the progress does not change');
select is(save_retry_state(1, 1, 1, '{"page": 3}', 'again'), 'saved', 'the call can be repeated');
select is(pg_temp.stored(1), '1 1 {"page": 3}', 'a repeated call replaces only the state');
select is((select last_error from jobs), 'first', 'it does not replace the error');

select release(1, 1);
select claim('q', 'w');
select save_retry_state(1, 2, 2, error => repeat('x', 9000));
select is(pg_temp.stored(1), '2 2', 'failures add up, and a null state replaces the stored one');
select is((select length(last_error) from jobs), 8192, 'a long error is cut');
select release(1, 2);
select claim('q', 'w');
select is(array(select left(error, 5) from get_job_errors(1) order by 1), '{first,xxxxx}',
  'the history has one error for each retry');
select is((select attempt from jobs), 1, 'the retries use no attempt');
select save_retry_state(1, 3, 1);
select is(pg_temp.stored(1), '1 1', 'a lower count limits the failures');
select save_retry_state(1, 3, 5, error => 'third');
select is(pg_temp.stored(1), '5 2', 'a count that skips numbers adds one failure');
select save_retry_state(1, 3, 6, 'null');
select is(pg_temp.stored(1), '6 0 null', 'a retry without an error resets the failures');

-- Fencing.
select is(save_retry_state(1, 2, 9, '9', error), 'lost', 'an old token is refused')
from unnest(array[null, 'late']) error;
select is(save_retry_state(99, 1, 9, '9', error), 'gone', 'a missing job is reported')
from unnest(array[null, 'late']) error;
set local test.ahead = '1 hour';
select is(save_retry_state(1, 3, 9, '9', error), 'lost', 'an expired lease is refused')
from unnest(array[null, 'late']) error;
select is_empty($$select from get_job_errors(1) where error = 'late'$$, 'no error is recorded');
select sweep();
select is(pg_temp.stored(1), '6 0 null', 'the values outlast these calls, the lease and a sweep');
select promote(1);
select ack(job_id, token) from claim('q', 'w');
select is(pg_temp.stored(1), null, 'a deleted job has no values');
set local test.ahead = '8 hours';
select sweep();
select is_empty('table retry_state', 'a sweep deletes its row');

-- Jobs that end and return.
select create_queue('kept', keep_done => '1 day');
select pg_temp.failed_once('kept') as done \gset
select pg_temp.failed_once('kept') as dead \gset
select pg_temp.failed_once('kept') as cancelled \gset
select ack(:done, 1), dead_letter(:dead, 1), release(:cancelled, 1), cancel(:cancelled);
set local test.ahead = '9 hours';
select sweep();
select is(array[pg_temp.stored(:done), pg_temp.stored(:dead), pg_temp.stored(:cancelled)],
  '{1 1 7,1 1 7,1 1 7}', 'a job that has ended keeps its values while it is stored');
select redrive(array[:dead], dry_run => true);
select is(pg_temp.stored(:dead), '1 1 7', 'a dry run of a redrive keeps them');
select redrive(array[:dead]), restore_job(:cancelled);
select is(pg_temp.stored(:dead), null, 'a redrive deletes them');
select is(pg_temp.stored(:cancelled), null, 'a restore deletes them');
select is(retrying, 0::bigint, 'neither job is retrying') from count_substates('kept');

select pg_temp.failed_once('q', 'k') as replaced \gset
select release(:replaced, 1);
select is(outcome, 'replaced', 'a job with retries is replaced')
from enqueue('q', dedup_key => 'k', dedup_mode => 'replace');
select is_empty($$select from jobs, get_retry_state(job_id) where queue = 'q'$$,
  'the replacement has no values');
select is(retrying, 0::bigint, 'it is not retrying') from count_substates('q');

select create_queue('letters', keep_done => '0'), create_queue('routed', keep_done => '0', dead_letter_queue => 'letters');
select pg_temp.failed_once('routed') as routed \gset
select dead_letter(:routed, 1);
select results_eq($$select pg_temp.stored(job_id) from jobs where queue = 'letters'$$,
  array[null::text], 'a dead letter does not get the values');
select is(save_retry_state(job_id, token, 3, '8', 'e') || ' ' || release(job_id, token),
  'saved released', 'its consumer counts its own retries')
from claim('letters', 'w');
select change_jobs('replay', '{"queue": "letters"}');
select results_eq($$select pg_temp.stored(job_id) from jobs where queue = 'routed'$$,
  array[null::text], 'the replayed job has the values of neither');
select is(retrying, 0::bigint, 'it is not retrying') from count_substates('routed');

select * from finish();
rollback;
