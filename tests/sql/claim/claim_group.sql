-- claim_group: claims an ordered batch of jobs from one group.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(42);

select create_queue('q', retry_delay => '10 s', retry_jitter => '[1,1]', max_attempts => 2);
select is(pg_temp.take_group(), '', 'an empty queue returns no jobs');
select enqueue('q', to_jsonb(p)) from string_to_table('u1 u2', ' ') p;
select is(pg_temp.take_group(), 'u1 u2', 'ungrouped jobs form one batch');
select pg_temp.settle('ack', 'u1 u2');

select pg_temp.put_group('a1 a2 a3 a4 a5', 'a');
select enqueue('q', '"free"');
select pg_temp.put_group('b1 b2', 'b');
select is(pg_temp.take_group(n => 3), 'a1 a2 a3', 'a batch comes from the first group');
select is(pg_temp.take_group(n => 3), 'free', 'an ungrouped job is not blocked');
select is(pg_temp.take_group(), 'b1 b2', 'the next group follows');
select pg_temp.settle('ack', 'free');
select is(pg_temp.take_group(), '', 'a group has one batch at a time');
select is(
  (select count(*) from claim('q', 'w', 10)), 0::bigint, 'a batch also blocks claim');
select is(pg_temp.settle('ack', 'a1 a2'), 'acked acked', 'part of a batch is acked');
select is(pg_temp.take_group(), '', 'the group waits for the rest');
select is(pg_temp.settle('ack', 'a3'), 'acked', 'the rest is acked');
select is(pg_temp.take_group(), 'a4 a5', 'the group continues');

-- Retried and released jobs run first and block later jobs.
select pg_temp.put_group('a6 a7', 'a');
select is(pg_temp.settle('release', 'a4 a5'), 'released released', 'a batch is released');
select is(pg_temp.take_group(n => 3), 'a4 a5 a6', 'released jobs lead the next batch');
select is(pg_temp.settle('retry', 'a4'), 'retried', 'a4 fails');
select is(pg_temp.settle('release', 'a5 a6'), 'released released', 'a5 and a6 are released');
select is(pg_temp.take_group(), '', 'the group waits for the retry');
select set_config('test.ahead', '11 s', true);
select is(pg_temp.take_group(), 'a4 a5 a6 a7', 'the order is kept after a retry');
select is(pg_temp.settle('ack', 'a4'), 'acked', 'a4 is acked');
select is(pg_temp.settle('retry', 'a5', ', delay => ''1 min'''), 'retried', 'a5 fails');
select is(pg_temp.settle('ack', 'a6 a7'), 'acked acked', 'a6 and a7 are acked');
select pg_temp.put_group('a8', 'a');
select is(pg_temp.take_group(), '', 'a8 waits for the retry');
select set_config('test.ahead', '72 s', true);
select is(pg_temp.take_group(), 'a5 a8', 'a8 joins the retry''s batch');
-- The leases of b1 and b2 have expired.
select is(pg_temp.take_group(), 'b1 b2', 'a batch with expired leases is claimed again');
select is(pg_temp.settle('dead_letter', 'b1'), 'dead', 'b1 dies');
select is(pg_temp.settle('ack', 'b2'), 'acked', 'b2 is acked');
select pg_temp.settle('ack', 'a5 a8');

-- Interaction with claim, limits, blocked groups and expiry.
select pg_temp.put_group('c1 c2 c3', 'c');
select is((select string_agg(payload #>> '{}', ' ') from claim('q', 'w', 10)), 'c1',
  'a plain claim takes the head');
select is(pg_temp.take_group(), '', 'a running head blocks the batch');
select is(pg_temp.settle('ack', 'c1') || pg_temp.take_group(), 'ackedc2 c3',
  'the batch follows the head');
select create_queue('few', max_running => 2);
select pg_temp.put_group('d1 d2 d3', 'd', 'few');
select is(pg_temp.take_group('few'), 'd1 d2', 'a batch respects max_running');
select create_queue('strict', dead_group => 'block');
select pg_temp.put_group('e1 e2 e3', 'e', 'strict');
select is(pg_temp.take_group('strict', 2), 'e1 e2', 'a batch is claimed');
select is(pg_temp.settle('dead_letter', 'e1') || pg_temp.settle('ack', 'e2'), 'deadacked',
  'e1 dies');
select is(pg_temp.take_group('strict'), '', 'the dead job blocks its group');
select enqueue('strict', to_jsonb(p), group_key => 'f', expires_in => '1 min')
from string_to_table('f1 f2', ' ') p;
select is(pg_temp.take_group('strict'), 'f1 f2', 'unexpired jobs are claimed');

-- A retry holds one of two group slots.
select create_queue('two', group_limit => 2), enqueue('two', '"g1"', group_key => 'g');
select is(pg_temp.take_group('two', 1), 'g1', 'g1 takes a slot');
select pg_temp.settle('retry', 'g1', ', ''down'', ''5 min''');
select pg_temp.put_group('g2 g3', 'g', 'two'), enqueue('two', '"h"', group_key => 'h'), enqueue('two', '"free"');
select is(pg_temp.take_group('two'), 'g2 g3', 'later jobs use the free slot');
select is(pg_temp.take_group('two'), 'h', 'other groups are not blocked');
select is(pg_temp.take_group('two'), 'free', 'ungrouped jobs are not blocked');

select is(pg_temp.take_group(n => 0), '', 'n = 0 claims nothing');
select throws_ok($$ select claim_group('nowhere', 'w') $$, 'JQ001', 'no such queue',
  'unknown queue');
select throws_ok($$ select claim_group('q', '') $$, '22023',
  'worker must be a label of 1 to 200 bytes', 'empty worker name');
select throws_ok($$ select claim_group('q', 'w', 1, '-1 s') $$, '22023', null, 'negative lease');

select create_queue('expiring', expires_in => '1 day'), pg_temp.put_group('x y', 'g', 'expiring');
select is(pg_temp.take_group('expiring'), 'x y', 'a batch includes jobs that expire later');

select * from finish();
rollback;
