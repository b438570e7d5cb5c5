-- The option defer_maintenance of settle_and_claim delays only the heads, and by at most a second.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(10);

select pg_temp.at('2100-01-01 00:00:00+00');
select create_queue('q', visibility_timeout => '1 hour');
-- Enqueues a job at this second, claims with the option, and returns the payloads.
create function pg_temp.notified(at numeric) returns text language sql as $$
  select pg_temp.at((timestamptz '2100-01-01 00:00:00+00' + at * interval '1 second')::text);
  select enqueue('q', to_jsonb(at));
  select string_agg(payload::text, ' ' order by job_id)
  from settle_and_claim('{q}', 'w', 5, options => '{"defer_maintenance": true}')
$$;
create function pg_temp.maintained() returns numeric language sql as $$
  select round(extract(epoch from max(made_at) - timestamptz '2100-01-01 00:00:00+00'), 1) from mark
$$;

select pg_temp.notified(0.2);
select is(pg_temp.notified(1.2), '1.2', 'the claim gets its job');
select is(pg_temp.maintained(), 1.2, 'the first claim of a second runs maintenance');
select pg_temp.notified(1.4), pg_temp.notified(1.6), pg_temp.notified(1.8);
select is(pg_temp.maintained(), 1.2, 'the other claims of that second do not');
select pg_temp.at('2100-01-01 00:00:01.9+00');
select claim('q', 'w');
select is(pg_temp.maintained(), 1.9, 'a claim without the option does');

select pg_temp.notified(2.7);
select enqueue('q', '"short"');
select claim('q', 'w', 1, '200 ms');
select is(pg_temp.notified(2.8), '2.8', 'a lease is still valid');
select is(pg_temp.notified(3.0), '"short" 3.0', 'it is recovered by the sweep of the next second');

select schedule('tick', 'q', every => '5 s', payload => '"tick"');
select pg_temp.notified(4.9);
select is(pg_temp.notified(5.0), '5.0 "tick"', 'a schedule fires on time');

select lives_ok(
  $$ select settle_and_claim('{q,q*}', 'w', options => '{"defer_maintenance": true}') $$,
  'the queues can include patterns');
select throws_ok(
  $$ select settle_and_claim('{none}', 'w', options => '{"defer_maintenance": true}') $$,
  'JQ001', null, 'a missing queue is still rejected');
select throws_ok($$ select settle_and_claim('{q}', 'w', options => '{"defer_maintenance": 1}') $$,
  '22023', 'defer_maintenance must be true or false', 'the option is a boolean');

select * from finish();
rollback;
