-- require_lease: raises an error unless the lease is valid.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(12);
select create_queue('q');
select job_id as id from enqueue('q') \gset

select throws_ok(
  format('select require_lease(%s, 0)', :id), 'JQ002', 'the lease is lost',
  'an unclaimed job is rejected');
select token from claim('q', 'w') \gset
select lives_ok(format('select require_lease(%s, %s)', :id, :token),
  'the current token is accepted');
select lives_ok(format('select require_lease(%s, %s)', :id, :token), 'the call can be repeated');
select throws_ok(
  format('select require_lease(%s, %s)', :id, :token - 1), 'JQ002', 'the lease is lost',
  'an older token is rejected');
select throws_ok(
  format('select require_lease(%s, %s)', :id, :token + 1), 'JQ002', 'the lease is lost',
  'a higher token is rejected');
select set_config('test.ahead', '31 s', true);
select throws_ok(
  format('select require_lease(%s, %s)', :id, :token), 'JQ002', 'the lease is lost',
  'an expired lease is rejected before any sweep');
select set_config('test.ahead', '', true);
select is(ack(:id, :token), 'acked', 'ack works in the same transaction');
select throws_ok(
  format('select require_lease(%s, %s)', :id, :token), 'JQ003', 'no such job',
  'an acked job is not found');
select throws_ok($$ select require_lease(-1, 1) $$, 'JQ003', 'no such job',
  'an unknown id is not found');
select job_id as id from enqueue('q') \gset
select token from claim('q', 'w') \gset
select dead_letter(:id, :token);
select throws_ok(
  format('select require_lease(%s, %s)', :id, :token), 'JQ003', 'no such job',
  'a dead job is not found');
select throws_ok(format('select %s', call), '22023', null, call || ' is rejected')
from unnest(array['require_lease(null, 1)', 'require_lease(1, null)']) call;

select * from finish();
rollback;
