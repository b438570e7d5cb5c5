-- Claims under named limits: windows, costs, pauses and changes.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/costs.sql
select plan(43);

-- The window is 10% longer than declared, by at most one second.
select set_limit('tokens', 100, '5 s');
select pg_temp.limited('q');
select pg_temp.put('q', '60 30 20 5');
select is(pg_temp.take(), '60 30', 'a claim stops at the first job that does not fit');
select is(pg_temp.take(), '', 'a cheaper job does not pass it');
select is(pg_temp.used(), 90, 'the view shows the use');
select is(claim_delay_ms('q', 60000), 5500, 'the delay ends when the job fits');
select is(
  (select run_at - observed_at
    from settle_and_claim('{q}', 'w', options => '{"next_claim": true}')),
  '5.5 s', 'next_claim tells the same time');
select pg_temp.after(5.499);
select is(pg_temp.take(), '', 'starts count for the whole window');
select pg_temp.after(5.5);
select is(pg_temp.take(), '20 5', 'starts then leave the window');
select is(set_limit('tokens', 100, '1 minute'), true, 'the interval changes');
select pg_temp.put('q', '76');
select is(pg_temp.take(), '', 'a change keeps the starts');
select is(claim_delay_ms('q', 100000), 61000, 'they count for the new window');
select set_limit('tokens', 101, '1 minute');
select is(claim_delay_ms('q', 100000), 50, 'the delay follows a change before the next claim');
select is(pg_temp.take(), '76', 'a higher amount applies at once');
select set_limit('tokens', 100, '1 s');
select pg_temp.after(6.6);
select is(pg_temp.used(), 0, 'a shorter interval applies at once');

-- Every claim is charged.
select pg_temp.settle('retry', '20'), pg_temp.settle('release', '5');
select is(pg_temp.take(), '20 5', 'retried and released jobs run again');
select is(pg_temp.used(), 25, 'and are charged again');
select enqueue('q', '"plain"');
select count(*) from pop('q');
select is(pg_temp.used(), 26, 'pop is charged, and an unnamed cost is 1');
select pg_temp.put('q', '10');
savepoint claimed;
select pg_temp.take();
rollback to claimed;
select is(pg_temp.used(), 26, 'a claim that is rolled back is not charged');
select pg_temp.take();

-- Oversized and free jobs.
select pg_temp.put('q', '500 0 1');
select is(pg_temp.take(), '', 'an oversized job waits for an empty window, and a free one for it');
select pg_temp.after(7.7);
select is(pg_temp.take(), '500 0', 'it then runs with free jobs only');
select is(pg_temp.used(), 500, 'and is charged in full');
select pg_temp.after(8.8);
select is(pg_temp.take(), '1', 'for one window');

-- A job takes all of its limits or none.
select pg_temp.after(100);
select set_limit('requests', 2, '10 s');
select pg_temp.limited('both', '{tokens,requests}');
select pg_temp.put('both', '10 20 30');
select is(pg_temp.take('both'), '10 20', 'the tighter limit stops the claim');
select is(array[pg_temp.used(), pg_temp.used('requests')], '{30,2}', 'the third job takes nothing');
select pg_temp.limited('other', '{requests}');
select enqueue('other', '"x"');
select is(pg_temp.take('other'), '', 'queues share a limit');

-- A queue's own limits apply too.
select pg_temp.after(200);
select create_queue('own', max_running => 3, rate_limit => 4, rate_interval => '1 h',
  options => '{"limits": ["tokens"]}');
select pg_temp.put('own', '1 2 3 98 4 5');
select is(pg_temp.take('own'), '1 2 3', 'max_running applies');
select pg_temp.settle('ack', '1 2 3');
select is(pg_temp.take('own'), '', 'the named limit applies');
select pg_temp.after(202);
select is(pg_temp.take('own'), '98', 'rate_limit applies, and has not counted the refused claim');

-- Pauses.
select pg_temp.after(300);
select pg_temp.put('q', '0');
select is(pause_limit('tokens', '20 s'), true, 'a limit is paused');
select is(claim_delay_ms('q', 60000), 20000, 'the delay ends with the pause');
select is(pg_temp.take(), '', 'even a free job waits');
select is(pause_limit('tokens', '10 s'), false, 'a pause is never shortened');
select is(pause_limits('{requests,tokens,tokens}', '15 s'), true, 'one call pauses several');
select results_eq(
  'select name, paused, paused_until - _now() from named_limits',
  $$values ('requests', true, interval '15 s'), ('tokens', true, '20 s')$$, 'each has its own end');
select pg_temp.after(320);
select is(pg_temp.take(), '0', 'the pause ends by itself');
select is(pause_limit('tokens', '0'), false, 'there is then no pause to end');
select pause_limit('tokens');
select pg_temp.put('q', '7');
select pg_temp.after(10000);
select is(pg_temp.take(), '', 'a pause without a duration has no end');
select is(claim_delay_ms('q', 60000), 60000, 'the consumer sleeps');
select results_eq(
  $$select outcome, run_at from settle_and_claim('{q}', 'w', options => '{"next_claim": true}')$$,
  $$values ('idle', null::timestamptz)$$, 'as in a paused queue');
select is(pause_limit('tokens', '0'), true, 'zero resumes');
select is(pg_temp.take(), '7', 'the job then starts');

-- A consumer that passes idle_capacity prefetches nothing.
select pg_temp.put('q', '1 1 1');
select is(
  array(select outcome from settle_and_claim('{q}', 'w', 3, options => '{"idle_capacity": [1]}')),
  '{has rate,claimed}', 'the queue counts as having a rate');

-- The buckets are bounded.
select set_limit('tokens', 1000, '100 s');
select pg_temp.put('q', '1'), pg_temp.after(20000 + i * 0.8), pg_temp.take()
from generate_series(1, 150) i;
select cmp_ok(max(cardinality(costs)), '<=', 101, 'a window has about 100 buckets')
from limit_usage;
select is(count(*), 1::bigint, 'old rows are deleted') from limit_usage where name = 'tokens';

select * from finish();
rollback;
