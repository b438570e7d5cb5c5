-- Batch settlement: one row per item in input order, and items are independent.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(46);
select create_queue('q', keep_done => '0', max_attempts => 2, retry_delay => '0');
select enqueue_many('q', array_fill('{}'::jsonb, array[10]));

create temp table j as select row_number() over (order by job_id) n, job_id, token
  from claim('q', 'w', 10);
create function pg_temp.ids(variadic numbers int[]) returns bigint[] language sql as
  $$ select array_agg(job_id order by place) from unnest(numbers) with ordinality x(n, place) join j using (n) $$;
create function pg_temp.tokens(variadic numbers int[]) returns bigint[] language sql as
  $$ select array_agg(token order by place) from unnest(numbers) with ordinality x(n, place) join j using (n) $$;

select results_eq(
  $$ select ordinal, job_id, outcome
     from ack_many(pg_temp.ids(2, 1) || -1::bigint, pg_temp.tokens(2, 1) || 1::bigint) $$,
  $$ select ordinal, job_id, outcome from (values
       (1::bigint, (pg_temp.ids(2))[1], 'acked'), (2, (pg_temp.ids(1))[1], 'acked'), (3, -1, 'gone')
     ) v (ordinal, job_id, outcome) $$,
  'ack_many returns rows in input order');
select results_eq(
  $$ select outcome from ack_many(pg_temp.ids(3, 4), array[-1, (pg_temp.tokens(4))[1]]) $$,
  $$ values ('lost'), ('acked') $$,
  'a stale token does not affect other items');
select results_eq(
  $$ select outcome from release_many(pg_temp.ids(3, 5), pg_temp.tokens(3, 5),
       delays => array[null, '1 h']::interval[]) $$,
  $$ values ('released'), ('released') $$, 'release_many');
select results_eq(
  $$ select outcome from retry_many(pg_temp.ids(6, 5), pg_temp.tokens(6, 5),
       errors => array['e6', 'e5']) $$,
  $$ values ('retried'), ('lost') $$, 'retry_many');
select is(
  (select last_error from jobs where job_id = (pg_temp.ids(6))[1]), 'e6',
  'each job gets its own error');
select results_eq(
  $$ select outcome from dead_letter_many(pg_temp.ids(8, 7), pg_temp.tokens(8, 7),
       errors => array[null, 'e7']) $$,
  $$ values ('dead'), ('dead') $$, 'dead_letter_many');
select results_eq(
  $$ select error from dead_jobs order by job_id $$, $$ values ('e7'), ('failed') $$,
  'each dead job gets its own error, by default failed');
select results_eq(
  $$ select outcome, lease_until is null, lease_until - observed_at
     from heartbeat_many(pg_temp.ids(9) || -1::bigint, pg_temp.tokens(9) || 1::bigint,
       array['1 min', null]::interval[]) $$,
  $$ values ('extended', false, interval '1 min'), ('gone', true, null) $$, 'heartbeat_many');
select is_empty($$ select * from ack_many('{}', '{}') $$, 'no items, no rows');

select create_queue('kept', keep_done => '1 day');
select enqueue_many('kept', array['1', '2', '3']::jsonb[]);
create temp table k as select job_id, token, payload from claim('kept', 'w', 3);
select ack(job_id, token, payload) from k where payload = '2';
select results_eq(
  $$ select outcome
     from (select array_agg(job_id) ids, array_agg(token) tokens, array_agg(payload) results
       from (select * from k, generate_series(1, 2) pass order by pass, job_id desc) twice) b,
       ack_many(ids, tokens, results) $$,
  array['acked', 'gone', 'acked', 'gone', 'gone', 'gone'],
  'in a descending batch, only the first item of each live job is acked');
select results_eq(
  $$ select id, result, outcome, keep_until - done_at from done_job order by id $$,
  $$ select job_id, payload, 'acked', interval '1 day' from k order by job_id $$,
  'ack and ack_many record each job once, with its own result');

-- A batch may name a job several times, with valid and stale tokens.
create function pg_temp.one() returns bigint language sql as
  $$ delete from pgq_sql.job; select pgq_sql.enqueue('q');
     select job_id from pgq_sql.claim('q', 'w') $$;
select results_eq(
  format($$ select ordinal, outcome from %s(array[%2$s, %2$s, %2$s]::bigint[], array[9, 1, 1]) $$,
    name, pg_temp.one()),
  format($$ values (1::bigint, %L), (2, %L), (3, %L) $$, stale, first, second),
  name || ': only the valid token takes effect')
from (values
  -- ack_many deletes the valid items before it classifies the rest.
  ('ack_many', 'gone', 'acked', 'gone'),
  ('retry_many', 'lost', 'retried', 'lost'),
  ('release_many', 'lost', 'released', 'lost'),
  ('dead_letter_many', 'lost', 'dead', 'gone'),
  ('heartbeat_many', 'lost', 'extended', 'extended')
) v (name, stale, first, second);

-- A stale item changes nothing, even on the job's last attempt.
create function pg_temp.stale(name text, max_attempts int, token bigint, ahead text)
returns text language plpgsql as $$
declare
  job bigint;
  outcome text;
begin
  perform alter_queue('q', max_attempts => stale.max_attempts);
  job := pg_temp.one();
  perform set_config('test.ahead', ahead, true);
  execute format('select outcome from %I(array[$1], array[$2])', name) into outcome using job, token;
  perform set_config('test.ahead', '', true);
  return concat_ws(', ', outcome, (select state from all_jobs where job_id = job));
end $$;
select is(
  pg_temp.stale(name, max_attempts, token, ahead), 'lost, running',
  format('%s: %s, attempt 1 of %s', name, why, max_attempts))
from unnest(array['ack_many', 'retry_many', 'release_many', 'dead_letter_many', 'heartbeat_many'])
  name,
  generate_series(1, 2) max_attempts,
  (values (9, '0', 'another token'), (1, '1 day', 'too late')) v (token, ahead, why);

select throws_ok(format('select %s', call), '22023', null, call || ' is rejected')
from unnest(array[
  'ack_many(null, null)',
  'ack_many(array[1], array[1, 2])',
  'ack_many(''{{1,2}}'', ''{{1,2}}'')',
  'retry_many(''{{1,2}}'', ''{{1,2}}'')',
  'heartbeat_many(''{{1,2}}'', ''{{1,2}}'')',
  'ack_many(''[2:3]={1,2}'', ''[2:3]={1,2}'')',
  'retry_many(array[1], array[1], array[''a'', ''b''])',
  'release_many(array[null]::bigint[], array[1])',
  'heartbeat_many(array[1], array[1], array[''-1 s'']::interval[])'
]) call;

select throws_ok(
  $$ select ack_many('{1,2}', '{1}') $$, '22023', 'job_ids has 2 elements but tokens has 1',
  'the error names both lengths');

select * from finish();
rollback;
