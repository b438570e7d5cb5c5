-- claim: order, leases, fencing tokens and recovery of expired leases.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(28);
select create_queue('q');

select is_empty($$ select * from claim('q', 'w') $$, 'an empty queue returns no row');
select enqueue('q', '"low"', priority => -1);
select enqueue('q', '"first"');
select enqueue('q', '"second"');
select enqueue('q', '"high"', priority => 9);
select enqueue('q', '"later"', delay => '1 min', priority => 99);

select is_empty($$ select * from claim('q', 'w', 0) $$, 'n = 0 claims nothing');
select is_empty($$ select * from claim('q', 'w', -1) $$, 'n < 0 claims nothing');
select is_empty($$ select * from claim('q', 'w', null) $$, 'n = null claims nothing');
select results_eq(
  $$ select payload from claim('q', 'w', 10) $$,
  $$ values (jsonb '"high"'), ('"first"'), ('"second"'), ('"low"') $$,
  'due jobs are claimed by priority, run time and id');
select is_empty($$ select * from claim('q', 'w', 10) $$, 'a claimed job is not claimed again');
select is((select count(*) from jobs where state = 'running'), 4::bigint,
  'claimed jobs are running');

select set_config('test.ahead', '61 s', true);
select results_eq(
  $$ select payload, attempt from claim('q', 'w') $$, $$ values (jsonb '"later"', 1) $$,
  'a delayed job is claimed when due');

-- The first four leases have expired. Sweep explicitly, because claims only sweep periodically.
select set_config('test.ahead', '63 s', true);
select sweep();
select results_eq(
  $$ select payload, attempt from claim('q', 'other', 10) $$,
  $$ values (jsonb '"high"', 2), ('"first"', 2), ('"second"', 2), ('"low"', 2) $$,
  'jobs whose lease expired are claimed again, at the cost of an attempt');

select create_queue('lease', visibility_timeout => '10 s', max_attempts => 2);
select enqueue('lease');
create temp table claimed as select * from claim('lease', 'w');
select results_eq(
  $$ select queue, payload, headers, attempt, max_attempts, priority, last_error from claimed $$,
  $$ values ('lease', jsonb '{}', null::jsonb, 1, 2, 0, null::text) $$,
  'a claim returns the whole job');
select is((select lease_until - observed_at from claimed), interval '10 s',
  'the lease defaults to the queue''s setting');
select cmp_ok((select token from claimed), '>', 0::bigint, 'a claim returns a token');
select set_config('test.ahead', '75 s', true);
select ok(
  exists (select from sweep() where task = 'recovered' and count = 1),
  'sweep reports the recovered job');
create temp table again as select * from claim('lease', 'w2', 1, '1 min');
select is((select job_id from again), (select job_id from claimed), 'the job is claimed again');
select cmp_ok(
  (select token from again), '>', (select token from claimed), 'the token increases');
select is(
  (select lease_until - observed_at from again), interval '1 min', 'the caller may set the lease');
select is((select ack(job_id, token) from claimed), 'lost', 'the old token acks nothing');
select is((select ack(job_id, token) from again), 'acked', 'the current token acks the job');
select is((select ack(job_id, token) from again), 'gone', 'a second ack returns gone');

select enqueue('lease', visibility_timeout => '5 s');
select is(
  (select lease_until - observed_at from claim('lease', 'w')), interval '5 s',
  'a job may have its own lease');
select set_config('test.ahead', '85 s', true);
select sweep();
select is((select attempt from claim('lease', 'w')), 2, 'the last attempt is claimed');
select set_config('test.ahead', '95 s', true);
select sweep();
select is_empty($$ select * from claim('lease', 'w') $$,
  'a job without attempts left is not claimed');
select results_eq(
  $$ select reason from dead_jobs where queue = 'lease' $$,
  $$ values ('max attempts exceeded') $$, 'the exhausted job is dead');

select create_queue('linked');
select enqueue('linked', depends_on => array[(enqueue('linked')).job_id]);
select is_empty($$ select * from claim('linked', 'w', -11) $$,
  'n < 0 claims nothing from a queue with dependencies');
select dead_letter(job_id, token) from claim('linked', 'w');
select claim('linked', 'w', 0);
select is((select state from all_jobs where queue = 'linked' and state <> 'dead'), 'cancelled',
  'n = 0 cancels the dependent of a dead job');

select throws_ok($$ select claim('nowhere', 'w') $$, 'JQ001', null, 'an unknown queue is rejected');
select throws_ok($$ select claim('q', '') $$, '22023', null, 'an empty worker name is rejected');
select throws_ok(
  $$ select claim('q', 'w', 1, '0') $$, '22023', null, 'a zero lease is rejected');

select * from finish();
rollback;
