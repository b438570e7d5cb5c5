-- The option next_claim of settle_and_claim says when to claim again.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(15);

select create_queue('q'), create_queue('quiet', notify => false),
  create_queue('limited', rate_limit => 1, rate_interval => '1 hour');
create function pg_temp.next(queues text[], n integer default 1) returns text language sql as $$
  select string_agg(
    concat_ws(' ', ordinal, queue, outcome, case when job_id is null then run_at - observed_at end),
    ', ')
  from settle_and_claim(queues, 'w', n, options => '{"next_claim": true}')
$$;

select is(pg_temp.next('{q}'), '1 q idle', 'an empty queue has no time');
select is(pg_temp.next('{quiet}'), '1 quiet poll', 'a queue without notifications must be polled');

select enqueue('q'), enqueue('q'), enqueue('q', delay => '1 hour');
select is(pg_temp.next('{q}'), '1 q claimed, 1 q blocked', 'a filled claim leaves a due job');
select is(pg_temp.next('{q}', 5), '1 q claimed, 1 q idle 01:00:00',
  'the row follows the jobs, and has the time of the next one');
select is(claim_delay_ms('q', 9000000), 3600000, 'claim_delay_ms agrees');

select enqueue('limited'), enqueue('limited');
select matches(pg_temp.next('{limited}', 5), '^1 limited claimed, 1 limited blocked 01:0',
  'a limit gives the time at which the due job may start');
select pause_queue('limited');
select is(pg_temp.next('{limited}'), '1 limited idle', 'a paused queue has no due job');

select is(pg_temp.next('{q,qu*,q,quiet}'), '1 q idle 01:00:00, 4 quiet poll',
  'each named queue has one row, and a pattern has none');

select enqueue('quiet'), enqueue('quiet');
select _record_progress((_find_queue('quiet')).id);
select is(pg_temp.next('{quiet}', 0), '1 quiet again', 'a claim that stopped early is repeated');
select is(pg_temp.next('{quiet}', 0), '1 quiet blocked', 'but only once');

select results_eq(
  $$ select s.outcome
    from claim('quiet', 'w') c, settle_and_claim('{quiet}', 'w', 5, array[c.job_id], array[c.token],
      options => '{"next_claim": true}') s $$,
  array['acked', 'claimed', 'poll'], 'settled jobs come first');
select is_empty($$ select from settle_and_claim('{q}', 'w', options => '{"next_claim": false}') $$,
  'false adds no row');
select throws_ok($$ select settle_and_claim('{q}', 'w', options => '{"next_claim": 1}') $$,
  '22023', null, 'the option is a boolean');
select throws_ok($$ select settle_and_claim('{q}', 'w', options => '{"expect_commits": 1}') $$,
  '22023', 'expect_commits must be true or false', 'so is the option expect_commits');
select throws_ok(
  $$ select settle_and_claim('{q}', 'w', options => '{"next_claim": true, "other": 1}') $$,
  'JQ005', null, 'other options are still rejected');

select * from finish();
rollback;
