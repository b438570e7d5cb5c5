-- keep_done: contents, retention and removal of history.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(64);

-- The clock starts at noon UTC tomorrow, so that no test crosses midnight by accident. at() sets an
-- offset from that time.
create function pg_temp.noon() returns timestamptz language sql as
  $$ select date_trunc('day', now(), 'UTC') + interval '36 hours' $$;
create function pg_temp.at(later interval) returns void language sql as $$
  select set_config(
    'test.ahead', (pg_temp.noon() + extract(epoch from later) * interval '1 s'
      - clock_timestamp())::text, true)
$$;
select pg_temp.at('0');

create temp table relations as select oid from pg_class where relnamespace = 'pgq_sql'::regnamespace;

select create_queue('none', keep_done => '0');
select create_queue('q', keep_done => '1 day', retry_delay => '0', max_payload => 100);

-- Enqueues and claims one job, and returns its id and token.
create function pg_temp.held(
  queue text, out job bigint, out token bigint, payload jsonb default '{}',
  dedup_key text default null
)
language sql
as $$
  select pgq_sql.enqueue(queue, payload, dedup_key => dedup_key, headers => '{"h": 1}');
  select job_id, token from pgq_sql.claim(queue, 'w');
$$;

-- Contents.
create temp table j as select * from pg_temp.held('q', '"acked"', 'k');
select retry(job, token, 'boom') from j;
update j set token = c.token from claim('q', 'w2') c;
select heartbeat(job, token, progress => '50') from j;
create temp table live as select * from jobs;
select is((select ack(job, token, '{"answer": 42}') from j), 'acked', 'a job is acked');
select is((select count(*) from jobs), 0::bigint, 'the job is no longer live');
select results_eq(
  $$ select outcome, result, attempt, worker, last_error, progress, redrives from done_jobs $$,
  $$ values ('acked', jsonb '{"answer": 42}', 2, 'w2', 'boom', jsonb '50', 0) $$,
  'history has the outcome');
select results_eq(
  $$ select job_id, queue, priority, run_at, enqueued_at, expires_at, max_attempts, token,
       dedup_key, headers, payload from done_jobs $$,
  $$ select job_id, queue, priority, run_at, enqueued_at, expires_at, max_attempts, token,
       dedup_key, headers, payload from live $$,
  'history has the job''s attributes');
select ok(
  (select done_at between _now() - interval '10 s' and _now() from done_jobs), 'done_at is now');
select is(
  (select keep_until - done_at from done_jobs), interval '24:00', 'it is kept for keep_done');
select results_eq(
  $$ select state, result, reason, ended_at from get_job((select job from j)) $$,
  $$ select 'done', result, null::text, done_at from done_jobs $$, 'get_job finds it');
select is((select ack(job, token) from j), 'gone', 'a second ack finds no job');
select is((select count(*) from done_jobs), 1::bigint, 'a second ack adds no history');
select is(
  (select outcome from enqueue('q', dedup_key => 'k')), 'inserted', 'its dedup key is free');
select cancel(job_id) from jobs;

select ack(job, token) from pg_temp.held('q', '"no result"');
select ack(job, token, 'null') from pg_temp.held('q', '"null result"');
select results_eq(
  $$ select payload, result from done_jobs where payload::text like '%result%' order by job_id $$,
  $$ values (jsonb '"no result"', null::jsonb), ('"null result"', 'null') $$,
  'a missing result differs from JSON null');

-- ack_many matches results to jobs in any order and ignores stale items.
select enqueue_many('q', array['1', '2', '3', '4']::jsonb[]);
create temp table many as select job_id, token, payload from claim('q', 'w', 4);
select results_eq(
  $$ select a.ordinal, a.outcome
     from (select array_agg(job_id order by payload desc) || -1::bigint as ids,
             array_agg(token + (payload = '3')::int order by payload desc) || 1::bigint as tokens
           from many) m,
       ack_many(m.ids, m.tokens, array['"r4"', '"r3"', null, '"r1"', '"r"']::jsonb[]) a $$,
  $$ values (1::bigint, 'acked'), (2, 'lost'), (3, 'acked'), (4, 'acked'), (5, 'gone') $$,
  'ack_many');
select results_eq(
  $$ select payload, result from done_jobs
     where jsonb_typeof(payload) = 'number' order by job_id $$,
  $$ values (jsonb '1', jsonb '"r1"'), ('2', null), ('4', '"r4"') $$,
  'each acked job has its own result');
select results_eq(
  $$ select a.outcome from many m,
       ack_many(array[m.job_id, m.job_id], array[m.token, m.token], array['"a"', '"b"']::jsonb[]) a
     where m.payload = '3' $$,
  $$ values ('acked'), ('gone') $$, 'a job named twice is acked once');
select is(
  (select count(*) from done_jobs where payload = '3'), 1::bigint, 'it is recorded once');

-- pop, cancel.
select enqueue('q', '"popped"');
select pop('q');
select results_eq(
  $$ select outcome, worker, attempt, result from done_jobs where payload = '"popped"' $$,
  $$ values ('acked', 'pop', 1, null::jsonb) $$, 'a popped job is recorded');
select enqueue('q', '"never ran"');
select is(
  (select cancel(job_id) from jobs where payload = '"never ran"'), 'cancelled', 'cancel');
select is((select cancel(job) from pg_temp.held('q', '"ran"')), 'cancelled', 'cancel, running');
select results_eq(
  $$ select d.payload, d.outcome, d.attempt, d.result, g.state
     from done_jobs d, get_job(d.job_id) g where d.payload::text like '"% ran"'
       or d.payload = '"ran"' order by d.job_id $$,
  $$ values (jsonb '"never ran"', 'cancelled', 0, null::jsonb, 'cancelled'),
       ('"ran"', 'cancelled', 1, null, 'cancelled') $$,
  'cancelled jobs are recorded');
select dead_letter(job, token) from pg_temp.held('q', '"dead"');
select is(
  (select count(*) from done_jobs where payload = '"dead"'), 0::bigint,
  'dead jobs are not recorded');
select enqueue('q', '"rolled back"');
savepoint before;
select ack(job_id, token) from claim('q', 'w');
rollback to before;
select is(
  (select count(*) from done_jobs where payload = '"rolled back"'), 0::bigint,
  'a rolled-back ack is not recorded');
select cancel(job_id) from jobs;

-- Queues without history.
select is(
  (select ack(job, token, to_jsonb(repeat('x', 2000000))) from pg_temp.held('none')), 'acked',
  'a result of any size is ignored');
select is(
  (select ack(job, token, to_jsonb(repeat('x', 2000000)))
   from pg_temp.held('none', dedup_key => 'k')), 'acked',
  'it is also ignored for a job with a dedup key');
select enqueue('none');
select pop('none');
select enqueue('none');
select cancel(job_id) from jobs;
select is(
  (select count(*) from done_jobs where queue = 'none'), 0::bigint, 'no job is recorded');

-- max_payload limits results.
truncate j; insert into j select * from pg_temp.held('q', '"large"');
select throws_ok(
  format('select ack(%s, %s, %L)', job, token, to_jsonb(repeat('x', 99))), 'JQ007', null,
  'a result of one byte too many is rejected')
from j;
select is(
  (select outcome from j, ack_many(array[job], array[token], array[to_jsonb(repeat('x', 99))])),
  'result too large', 'ack_many reports an oversized result');
select is((select state from jobs), 'running', 'the job still runs');
select is(
  (select count(*) from done_jobs where payload = '"large"'), 0::bigint, 'the job is not recorded');
select is(
  (select ack(job, token, to_jsonb(repeat('x', 98))) from j), 'acked',
  'a result at the limit is accepted');
select enqueue_many('q', array['"b"', '"b"']::jsonb[]);
truncate j; insert into j select job_id, token from claim('q', 'w', 2);
select results_eq(
  format($$ select outcome from ack_many(%L || array[-1::bigint], %L || array[1::bigint],
       array[%3$L, '1', '1']::jsonb[]) $$,
    array_agg(job order by job), array_agg(token order by job), to_jsonb(repeat('x', 99))),
  $$ values ('result too large'), ('acked'), ('gone') $$,
  'one large result does not stop the others')
from j;
select is(ack(job, token), 'acked',
  'the rejected job can still be acked') from j order by job limit 1;

-- Expired history is removed one daily partition at a time.
create function pg_temp.swept() returns bigint language sql as
  $$ select count from pgq_sql.sweep() where task = 'history' $$;
create temp table first_day as select count(*) as n from done_jobs;
select is(pg_temp.swept(), 0::bigint, 'no partition has expired');
select pg_temp.at('23 hours');
select is(
  (select count(*) from done_jobs), (select n from first_day), 'jobs are visible during keep_done');
select pg_temp.at('25 hours');
select is((select count(*) from done_jobs), 0::bigint, 'jobs are hidden after keep_done');
select is_empty(
  $$ select d.* from done_job d, get_job(d.id) $$, 'get_job hides them too');
select is(pg_temp.swept(), 0::bigint, 'today''s partition is not truncated');
select is((select count(*) from done_job), (select n from first_day),
  'the hidden rows are still stored');
-- Without a recent sweep, the claim would delete the rows.
select pg_temp.at('3 days'), reserve_sweep();
select enqueue('q', '"later"');
select alter_queue('q', keep_done => '0');
select ack(job_id, token) from claim('q', 'w');
select alter_queue('q', keep_done => '1 day');
select is(pg_temp.swept(), 1::bigint, 'sweep truncates the expired partition');
select results_eq(
  $$ select payload from done_jobs $$, $$ values (jsonb '"later"') $$, 'a newer job remains');
select is((select count(*) from done_job), 1::bigint, 'the old rows are removed');
select pg_temp.at('4 days 11:59');
select pg_temp.swept();
select is((select count(*) from done_job), 1::bigint, 'a partition is kept until midnight');
select pg_temp.at('4 days 12:01');
select is(pg_temp.swept(), 1::bigint, 'it is truncated after midnight');
select is((select count(*) from done_job), 0::bigint, 'its rows are removed');

-- An open cursor in the same session prevents the truncation, so the sweep deletes the rows.
select ack(job, token) from pg_temp.held('q', '"read"');
declare reader cursor for select * from done_jobs;
fetch reader;
select pg_temp.at('8 days');
select cmp_ok(pg_temp.swept(), '>', 0::bigint, 'a partition that is being read is emptied');
close reader;
select is(pg_temp.swept(), 0::bigint, 'nothing is left for the next sweep');

-- A change of keep_done applies only to new jobs.
select enqueue('q', '"short"');
select alter_queue('q', keep_done => '10 days');
select enqueue('q', '"long"');
select ack(job_id, token) from claim('q', 'w', 2);
select results_eq(
  $$ select payload, keep_until - done_at from done_jobs order by job_id $$,
  $$ values (jsonb '"short"', interval '24:00'), ('"long"', '240:00') $$,
  'each job keeps its original retention');
select alter_queue('q', keep_done => '0');
select ack(job, token) from pg_temp.held('q', '"none"');
select is((select count(*) from done_jobs), 2::bigint, 'disabling history keeps existing rows');
select pg_temp.at('19 days 13:00');
select pg_temp.swept();
select is((select count(*) from done_job), 0::bigint, 'those rows are removed when they expire');

-- Partitions have no gap at midnight.
select create_queue('midnight', keep_done => '1 day');
select pg_temp.at('30 days 11:59:58');
select ack(job, token) from pg_temp.held('midnight');
select pg_temp.at('30 days 12:00:00');
select ack(job, token) from pg_temp.held('midnight');
select is((select count(*) from done_jobs where queue = 'midnight'), 2::bigint,
  'both jobs are kept');

-- Two turns of the ring, with one job a day for each retention and one sweep a day.
select create_queue('d' || d, keep_done => d * interval '1 day') from unnest('{1,14,15}'::int[]) d;
create function pg_temp.run_day(day int) returns bigint language sql as $$
  select pg_temp.at(day * interval '1 day'), reserve_sweep();
  select ack(job, token) from unnest('{d1,d14,d15}'::text[]) q, pg_temp.held(q);
  select pg_temp.swept();
  select count(*) from done_job;
$$;
select is(
  array(select pg_temp.run_day(39 + n) from generate_series(1, 34) n),
  array(select (least(n, 2) + least(n, 15) + least(n, 16))::bigint from generate_series(1, 34) n),
  'each job is stored until the end of the day on which it expires');
select is(
  (select sum(n_tup_del) from pg_stat_xact_user_tables where relname like 'done_job_ring%'), 0.0,
  'no row of the ring is deleted');
select is(pg_temp.run_day(100), 3::bigint, 'a partition that was reused before a sweep is cleaned');

-- Maximum and infinite retention.
select create_queue('long', keep_done => '9007199254740 ms', keep_dead => '9007199254740 ms');
select ack(job, token) from pg_temp.held('long');
select pg_temp.swept();
select is(
  (select count(*) from done_jobs where queue = 'long'), 1::bigint,
  'a retention of 285 years works');
select throws_ok(
  $$ select create_queue('bad', keep_done => '9007199254741 ms') $$, '22023', null,
  'a longer retention is rejected');

select current_setting('server_version_num')::int >= 170000 as has_infinity \gset
\if :has_infinity
select create_queue('forever', keep_done => 'infinity', keep_dead => 'infinity');
select ack(job, token) from pg_temp.held('forever', '"forever"');
select dead_letter(job, token) from pg_temp.held('forever', '"forever"');
select pg_temp.at('200000 days');
select pg_temp.swept();
select results_eq(
  $$ select payload, keep_until from done_jobs $$,
  $$ values (jsonb '"forever"', timestamptz 'infinity') $$, 'infinity keeps done jobs forever');
select results_eq(
  $$ select payload from dead_jobs where queue = 'forever' $$,
  $$ values (jsonb '"forever"') $$, 'infinity keeps dead jobs forever');
select throws_ok(
  format('select create_queue(''bad'', %s => ''-infinity'')', setting), '22023', null,
  setting || ' cannot be -infinity')
from unnest(array['keep_done', 'keep_dead']) setting;
select throws_ok(
  format('select create_queue(''bad'', %s => ''infinity'')', setting), '22023', null,
  setting || ' cannot be infinity')
from unnest(array['expires_in', 'visibility_timeout', 'retry_delay']) setting;
\else
select skip('intervals are finite before PostgreSQL 17', 7);
\endif

select set_eq(
  $$ select oid from pg_class where relnamespace = 'pgq_sql'::regnamespace $$,
  'select oid from relations', 'no relation was created or dropped');

-- An observer reads history through the views only.
create role pgq_test_historian;
select grant_access('pgq_test_historian', 'observer');
select is_empty(
  $$ select c.relname from pg_class c
     where c.relnamespace = 'pgq_sql'::regnamespace and c.relname like 'done_job%'
       and c.relkind in ('r', 'p')
       and has_table_privilege('pgq_test_historian', c.oid, 'select') $$,
  'an observer cannot read the history tables');
set local role pgq_test_historian;
select pgq_sql.done_jobs.job_id from pgq_sql.done_jobs limit 1 \gset
reset role;
select cmp_ok(:job_id, '>', 0, 'an observer can read the view');

select * from finish();
rollback;
