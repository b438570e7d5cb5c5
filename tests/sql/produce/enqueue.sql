-- enqueue and enqueue_many: stored values, validation and notifications.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(47);
select create_queue('q', max_payload => 100);

select is((select outcome from enqueue('q')), 'inserted', 'only the queue is required');
select results_eq(
  $$ select payload, headers, priority, attempt, max_attempts, state from jobs where queue = 'q' $$,
  $$ values (jsonb '{}', null::jsonb, 0, 0, 25, 'ready') $$,
  'its defaults are those of the queue');
-- A new job is visible only to later statements.
select job_id from enqueue('q', delay => '1 min') \gset
select is(
  (select state from jobs where job_id = :job_id), 'scheduled', 'a delayed job is scheduled');
select ok(
  (select run_at between _now() + interval '59 s' and _now() + interval '1 min'
   from jobs where job_id = :job_id),
  'its delay counts from now');
select job_id from enqueue('q', delay => '5 s', run_at => _now() + interval '1 day') \gset
select ok(
  (select run_at < _now() + interval '10 s' from jobs where job_id = :job_id),
  'delay wins over run_at');
select job_id from enqueue('q', run_at => '2000-01-01') \gset
select ok(
  (select run_at >= enqueued_at from jobs where job_id = :job_id),
  'a run_at in the past becomes now');
select enqueue('q', '[1, "a"]', priority => -5, max_attempts => 2, headers => '{"trace": "t"}');
select results_eq(
  $$ select payload, headers, priority, max_attempts from jobs where priority = -5 $$,
  $$ values (jsonb '[1, "a"]', jsonb '{"trace": "t"}', -5, 2) $$,
  'the arguments are stored');
select cmp_ok(
  (select job_id from enqueue('q')), '>', (select max(job_id) from jobs), 'ids increase');

select throws_ok($$ select enqueue('nowhere') $$, 'JQ001', null, 'an unknown queue is rejected');
select throws_ok($$ select enqueue(null) $$, '22023', null, 'a null queue is rejected');
select throws_ok(
  $$ select enqueue('q', to_jsonb(repeat('x', 100))) $$, 'JQ007', null,
  'a payload over the limit is rejected');
select throws_ok(
  $$ select enqueue('q', '1e1000') $$, 'JQ007', null,
  'payload size is measured as JSON text');
select throws_ok(
  $$ select enqueue('q', options => '{"colour": 1}') $$, 'JQ005', null,
  'an unknown option is rejected');
select throws_ok(
  format('select enqueue(''q'', %s)', argument), '22023', null, argument || ' is rejected')
from unnest(array[
  'null',
  'priority => 32768',
  'priority => -32769',
  'delay => ''-1 ms''',
  'delay => ''9007199254741 ms''',
  'run_at => ''infinity''',
  'max_attempts => 0',
  'visibility_timeout => ''0''',
  'expires_in => ''-1 s''',
  'retry_backoff => ''''',
  'headers => ''[]''',
  'options => ''[]'''
]) argument;

select results_eq(
  $$ select ordinal, outcome from enqueue_many('q', array['1', '2', '3']::jsonb[]) $$,
  $$ values (1::bigint, 'inserted'), (2, 'inserted'), (3, 'inserted') $$,
  'one row per payload, in input order');
select enqueue_many('q', array['4', '5']::jsonb[], priorities => array[7, null],
  delays => array[null, '1 h']::interval[]);
select results_eq(
  $$ select payload, priority, state from jobs where payload in ('4', '5') order by job_id $$,
  $$ values (jsonb '4', 7, 'ready'), (jsonb '5', 0, 'scheduled') $$,
  'each job has its own priority and delay, null meaning the default');
select is_empty($$ select * from enqueue_many('q', '{}') $$, 'no payloads, no jobs');
select throws_ok(
  $$ select * from enqueue_many('q', null) $$, '22023', null, 'null payloads are rejected');
select throws_ok(
  $$ select * from enqueue_many('q', array['1', '2']::jsonb[], priorities => array[1]) $$,
  '22023', 'payloads has 2 elements but priorities has 1', 'arrays of unequal length are rejected');
select throws_ok(
  $$ select * from enqueue_many('q', array['1', null]::jsonb[]) $$,
  '22023', null, 'one bad item rejects the batch');
select throws_ok(
  $$ select * from enqueue_many('q', array['1', to_jsonb(repeat('x', 100))]) $$,
  'JQ007', null, 'one large item rejects the batch');
select throws_ok(
  $$ select * from enqueue_many('q', array['1', null]::jsonb[], max_attempts => 3) $$,
  '22023', null, 'one bad item rejects a batch with options');
select throws_ok(
  $$ select * from enqueue_many('q', array['1', to_jsonb(repeat('x', 100))], max_attempts => 3) $$,
  'JQ007', null, 'one large item rejects a batch with options');
select is((select count(*) from jobs where payload in ('1', '2', '3')), 3::bigint,
  'a rejected batch leaves nothing');
select throws_ok(
  $$ select * from enqueue_many('nowhere', '{}') $$, 'JQ001', null,
  'an unknown queue is rejected even without payloads');

-- Interval comparison uses 360-day years, but conversion to seconds uses 365.25.
select throws_ok(
  format('select enqueue(%L, delay => %L)', 'q', d), '22023', null, d || ' is an invalid delay')
from unnest(array['-12 mons 360 days', '289 years']) d;
select throws_ok(
  $$ select enqueue_many('q', '{1}', delays => '{-12 mons 360 days}') $$, '22023', null,
  'a batch rejects such a delay');
select throws_ok(
  $$ select enqueue_many('q', '{1}', run_ats => array[now() + '300 years']) $$, '22023', null,
  'a batch rejects a run time 300 years ahead');
select throws_ok(
  $$ select enqueue('q', visibility_timeout => '-4 years 1461 days') $$, '22023', null,
  'a lease that converts to zero is rejected');
select throws_ok(
  $$ select enqueue('q', expires_in => '289 years') $$, '22023', null,
  'an expires_in that converts out of range is rejected');

-- Idle consumers are notified only of jobs that are due soon.
\ir ../support/notify.sql
create function pg_temp.notified_by(call text)
returns text
language plpgsql
as $$
begin
  perform pg_temp.notified();
  execute format('select %s', call);
  return pg_temp.notified();
end
$$;
select subscribe('w', 'q');
select is(
  pg_temp.notified_by(format(call, '0 s')) || ', ' || pg_temp.notified_by(format(call, '1 h')), 'q, ', call)
from unnest(array[
  'enqueue(''q'', delay => %L)', 'enqueue_many(''q'', ''{1}'', delays => array[%L::interval])',
  'publish(''w'', delay => %L)']) call;
select is(pg_temp.notified_by($$ enqueue_many('q', '{1}') $$), 'q', 'a plain batch notifies');

select is(
  pg_temp.notified_by(format('release(%s, %s)', job_id, token)), 'q', 'release notifies')
from claim('q', 'w');

select * from finish();
rollback;
