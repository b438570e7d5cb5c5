-- The error history, and the counts of dead jobs by error and of dead letters.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(65);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
  select sweep();
$$;
create function pg_temp.fail(name text, error text, action text default 'retry', details jsonb default null)
returns text language sql as $$
  select s.outcome
  from claim(name, 'w') c, settle_and_claim('{}', 'w', 0, array[c.job_id], array[c.token],
    array[action], errors => array[error], delays => '{0}', error_details => array[details]) s
$$;
create function pg_temp.history(id bigint) returns text language sql as $$
  select string_agg(concat_ws(' ', attempt, worker, error, details), ', ') from get_job_errors(id)
$$;

select create_queue('q', max_attempts => 3, keep_done => '1 day');
select job_id as a from enqueue('q', '1') \gset
select is(pg_temp.history(:a), null, 'a new job has no errors');
select pg_temp.fail('q', 'real', details => '[1]');
select lease_until from claim('q', 'crashed') \gset
select pg_temp.later('1 hour');
select is(pg_temp.history(:a), '1 w real [1], 2 crashed lease expired', 'an expiry adds an entry');
select is((select max(failed_at) from job_errors), :'lease_until', 'at the end of the lease');
select from settle_and_claim('{}', 'w', 0, array[:a], '{1}', '{retry}', error_details => '{2}', resent => '{t}');
select pg_temp.fail('q', 'ignored', 'release', '3');
select is(pg_temp.history(:a), '1 w real [1], 2 crashed lease expired', 'stale calls and releases add nothing');
select from claim('q', 'last');
select pg_temp.later('1 hour');
select is((select count(*) from job_errors join dead_jobs using (job_id)), 3::bigint, 'a dead job keeps its errors');
select from redrive(array[:a]);
select pg_temp.fail('q', null);
select ack(job_id, token) from claim('q', 'w');
select pg_temp.later('20 hours');
select is(pg_temp.history(:a), '1 w real [1], 2 crashed lease expired, 3 last lease expired, 1 w',
  'so does a job that was redriven and is done');
select pg_temp.later('25 hours');
select is_empty('table job_error', 'errors are deleted after their job');

select create_queue('many', max_attempts => 100);
select job_id as b from enqueue('many', '1') \gset
update job set last_error = 'old';
select is(pg_temp.history(:b), 'old', 'an error from before the upgrade is shown');
select pg_temp.fail('many', repeat('x', 9000), details => to_jsonb(repeat('x', 9000))) from generate_series(1, 30);
select is(array(select number::integer from get_job_errors(:b)), 1 || array(select generate_series(13, 31)),
  'the first and the latest 19 entries remain');
select results_eq($$ select distinct length(error), details ? 'omitted_bytes' from job_errors order by 1 $$,
  'values (3, null), (8192, true)', 'the old error stays first, and sizes are limited');
select drop_queue('many', true);
select is_empty('table job_errors', 'errors are hidden as soon as their job is gone');
select set_config('test.ahead', (_now() - now() + '2 min')::text, true);
select from enqueue('q', '1');
select ack(job_id, token) from claim('q', 'w');
select is_empty('table job_error', 'claims delete them without sweep');
insert into job_error (job_id, number, failed_job_id, sweep_at) select -i, 1, -i, _now() from generate_series(1, 3) i;
select _sweep_batch((_find_queue('q')).id, 2);
select is((select count(*) from job_error), 3::bigint, 'but only once a minute');
select set_config('test.ahead', (_now() - now() + '1 min')::text, true);
select _sweep_batch((_find_queue('q')).id, 2) from generate_series(1, 2);
select is_empty('table job_error', 'in as many batches as are needed');

select create_queue('dlq');
select create_queue(n, dead_letter_queue => 'dlq') from unnest('{from,other}'::text[]) n;
select job_id as c from enqueue('from', '1') \gset
select pg_temp.fail('from', 'first');
select pg_temp.fail('from', 'user 1', 'dead_letter', '7');
select pg_temp.later('1 hour');
select is(pg_temp.history(:c + 1), '1 w first, 2 w user 1 7', 'a dead letter has the errors and details');
select is(pg_temp.history(:c), pg_temp.history(:c + 1), 'the old id finds them');
select lives_ok(format('select _copy_errors(%s, %1$s)', :c + 1), 'a reused id does not fail the copy');
select job_id as d from redrive_queue('dlq') \gset
select is(pg_temp.history(:d), '1 w first, 2 w user 1 7', 'a replayed job has them too');
select job_id as e from enqueue('from', '2') \gset
select from claim('from', 'w', 2);
select from dead_letter_many(array[:e, :d], array(select token from jobs where job_id in (:d, :e) order by job_id desc), '{user 333,user 22}');
select is(pg_temp.history(:c), '1 w first, 2 w user 1 7, 1 w user 22', 'a batch gives each job its error');

select from enqueue_many('dlq', array['1', '[]', '{"queue": "from", "error": {}}']::jsonb[]);
select results_eq('select * from count_dead_letters()',
  $$ values ('from', 'dlq', 2::bigint, true), ('other', 'dlq', 0, true) $$, 'only dead letters count');
select results_eq($$ select count, exact from count_dead_letters('from', 4) $$,
  'values (1::bigint, false)', 'the count is bounded');
select from enqueue_many('q', '{1,2,3,4}');
select pg_temp.fail('q', e, 'dead_letter') from unnest('{full,no 1,no 22,no 3}'::text[]) e;
select results_eq('select origin, dead_letter_queue, pattern, count::integer, exact from count_dead_by_error()',
  $$ values ('q', null, 'no #', 3, true), ('from', 'dlq', 'user #', 2, true), ('q', null, 'full', 1, true) $$,
  'dead jobs and dead letters are counted by error');
select results_eq($$ select sum(count), bool_or(exact) from count_dead_by_error('q', 2) $$,
  'values (2.0, false)', 'up to the bound');
select is((select sum(count) from count_dead_by_error(name)), n, 'selected by queue ' || name)
from (values ('from', 2.0), ('dlq', 2), ('other', null)) v (name, n);
select is(_error_group(error), pattern, 'pattern ' || pattern)
from (values
  (E'KeyError: 17\n  File "a.py"', 'KeyError: #'),
  (E'Traceback (most recent call last):\n  File "a.py"\n    f()\nKeyError: 5\n', 'KeyError: #'),
  ('order abcdefab-dead-4bad-beef-0123456789ab failed', 'order # failed'),
  ('object at 0xfe', 'object at #'),
  ('commit fedcbaa, a1fe', 'commit #, #'),
  ('charge ch_3MqLw2eZvKY', 'charge ch_#'),
  ('10.0.0.1:5432 after 1.5s', '#:# after #s'),
  ('user42', 'user#'),
  ('S3UploadError', 'S#UploadError'),
  ('HTTP 500 for order 410', 'HTTP 500 for order #'),
  ('HTTP/1.1 503 after 2 tries', 'HTTP/# 503 after # tries'),
  ('HTTPError: 503 Server Error:  for url: http://10.0.0.1/7', 'HTTPError: 503 Server Error:  for url: http://#/#'),
  ('Server error ''502 Bad Gateway''', 'Server error ''502 Bad Gateway'''),
  ('ClientResponseError: 429, url=/1', 'ClientResponseError: 429, url=/#'),
  ('Error code: 429 - {"code": 8}', 'Error code: 429 - {"code": 8}'),
  ('status_code=404 exit status 137', 'status_code=404 exit status 137'),
  ('An error occurred (404) in 3 s', 'An error occurred (404) in # s'),
  ('the API returned 410 for 12', 'the API returned 410 for #'),
  ('query returned 410 rows', 'query returned # rows'),
  ('SMTP 10.0.0.1:25', 'SMTP <1 id>:#'),
  ('no status 1234567', 'no status <1 id>'),
  ('KeyError: 404 in zip code 123', 'KeyError: # in zip code #'),
  ('HTTP 503 (request req_abcdefghijklmn)', 'HTTP 503 (request req_#)'),
  ('x-amz-request-id: QWERTYuiop/asdf+gh=', 'x-amz-request-id: #'),
  ('request ID C4A2:3F1B:ABCDEFA:1B2: failed', 'request ID #: failed'),
  ('timeout, request id V_StGXR-Z_jdHiB-myT', 'timeout, request id #'),
  ('x-amzn-apigw-id: aBcD+eFgH/iJkLm=', 'x-amzn-apigw-id: #'),
  ('HostId: QWERTYuiop/asdf+gh=', 'HostId: #'),
  ('request id missing', 'request id missing'),
  ('no customer cus_NffrFeUfNVxHib', 'no customer cus_#'),
  ('no user_notifications or fk_OrdersCustomerId', 'no user_notifications or fk_OrdersCustomerId'),
  ('bad feed é', 'bad feed é'),
  (E'\nlate', 'late')) v (error, pattern);
select throws_ok('select ' || call, code::char(5), null, call)
from (values
  ('get_job_errors(null)', '22023'),
  ('count_dead_by_error(bound => 0)', '22023'),
  ('count_dead_letters(bound => null)', '22023'),
  ($$count_dead_by_error('none')$$, 'JQ001'),
  ($$count_dead_letters('none')$$, 'JQ001'),
  ($$settle_and_claim('{}', 'w', 0, '{1}', '{1}', error_details => '{1,2}')$$, '22023')) v (call, code);

select * from finish();
rollback;
