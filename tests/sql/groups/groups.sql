-- Groups: jobs with the same group_key run one at a time, in enqueue order.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(110);

create function pg_temp.live_states(queue text default 'q')
returns text
language sql
as $$
  select string_agg(concat(j.payload #>> '{}', ':', j.state), ' ' order by j.job_id)
  from jobs j where j.queue = live_states.queue
$$;

select create_queue('q', retry_delay => '10 s', retry_jitter => '[1,1]', max_attempts => 2);

-- Basic order.
select pg_temp.put_group('a1 a2 a3', 'a');
select pg_temp.put_group('b1 b2', 'b');
select enqueue('q', '"free"');
select is(pg_temp.take(), 'a1 b1 free', 'a claim takes group heads and ungrouped jobs');
select is(pg_temp.take(), '', 'the others wait');
select is(
  pg_temp.live_states(), 'a1:running a2:waiting a3:waiting b1:running b2:waiting free:running',
  'their state is waiting');
select pg_temp.settle('ack', 'free');
select is(pg_temp.settle('ack', 'a1'), 'acked', 'the head ends');
select is(pg_temp.take(), 'a2', 'the next job runs');
select is(pg_temp.settle('ack', 'a2'), 'acked', 'a2 ends');
select pg_temp.put_group('a4', 'a');
select is(pg_temp.take(n => 1), 'a3', 'a parked job runs before a new one');
select is(pg_temp.settle('ack', 'a3') || pg_temp.take(), 'ackeda4', 'the new job follows');
select is(pg_temp.settle('ack', 'a4') || pg_temp.take(), 'acked', 'the group is empty');
select pg_temp.put_group('a5', 'a');
select is(pg_temp.take(), 'a5', 'an emptied group accepts new jobs');
select pg_temp.settle('ack', 'a5');

-- A group waits for its head's retry.
select is(pg_temp.settle('retry', 'b1'), 'retried', 'a head fails');
select is(pg_temp.take(), '', 'its group waits for the retry');
select set_config('test.ahead', '11 s', true);
select is(pg_temp.take(), 'b1', 'the retry runs first');
select is(pg_temp.settle('release', 'b1') || pg_temp.take(), 'releasedb1',
  'a released head runs first');
select is(pg_temp.settle('release', 'b1', ', ''1 min'''), 'released', 'the head is snoozed');
select is(pg_temp.take(), '', 'the group waits during the snooze');
select set_config('test.ahead', '72 s', true);
select is(pg_temp.take(), 'b1', 'the head runs after the snooze');
-- The lease expires.
select set_config('test.ahead', '103 s', true);
select is((select count from sweep() where task = 'exhausted'), 1::bigint,
  'the last lease expires');
select is(pg_temp.take(), 'b2', 'a dead head frees its slot');
select is(pg_temp.settle('dead_letter', 'b2'), 'dead', 'b2 is dead-lettered');

-- cancel, reprioritize, expiry and purge.
select pg_temp.put_group('c1 c2 c3 c4 c5 c6', 'c');
select is(pg_temp.take(), 'c1', 'c1 runs');
select is(pg_temp.take(), '', 'the rest wait');
select is(
  (select cancel(job_id) from jobs where payload = '"c1"') || pg_temp.take(), 'cancelledc2',
  'a cancelled head frees its slot');
select is(
  (select cancel(job_id) from jobs where payload = '"c3"'), 'cancelled',
  'a parked job is cancelled');
select is(pg_temp.settle('ack', 'c2') || pg_temp.take(), 'ackedc4', 'the group skips it');
select is(
  (select reprioritize(job_id, 5) from jobs where payload = '"c6"'), 'reprioritized',
  'a parked job is reprioritized');
select pg_temp.settle('ack', 'c4');
select is(pg_temp.take(), 'c5', 'it does not overtake older jobs');
select is(pg_temp.settle('ack', 'c5') || pg_temp.take(), 'ackedc6', 'it runs in order');
select pg_temp.settle('ack', 'c6');

select enqueue('q', '"d1"', group_key => 'd', expires_in => '1 min');
select enqueue('q', '"d2"', group_key => 'd', expires_in => '1 min');
select enqueue('q', '"d3"', group_key => 'd');
select is(pg_temp.take(), 'd1', 'd1 runs');
select is(pg_temp.take(), '', 'the rest wait');
select set_config('test.ahead', '165 s', true);
select is((select count from sweep() where task = 'expired'), 2::bigint, 'two jobs expire');
select is(pg_temp.take(), 'd3', 'expiry frees the slot');
select pg_temp.put_group('d4 d5', 'd');
select pg_temp.take();
select is(pg_temp.settle('retry', 'd3', ', delay => ''1 h'''), 'retried',
  'the head''s retry is delayed');
select is(purge_queue('q'), 3::bigint, 'purge deletes the head and the parked jobs');
select pg_temp.put_group('d6', 'd');
select is(pg_temp.take(), 'd6', 'purge frees the slot');
select pg_temp.settle('ack', 'd6');

-- A suspended job does not block its group.
select pg_temp.put_group('e1 e2 e3', 'e');
select is(pg_temp.take(n => 2), 'e1', 'e1 runs');
select is(
  (select suspend(job_id) from jobs where payload = '"e2"'), 'suspended',
  'a parked job is suspended');
select is(pg_temp.settle('ack', 'e1') || pg_temp.take(), 'ackede3',
  'its successor does not wait for it');
select is(
  (select resume(job_id) from jobs where payload = '"e2"'), 'resumed', 'e2 is resumed');
select is(pg_temp.take(), '', 'e2 waits for the slot');
select pg_temp.put_group('e4', 'e');
select is(pg_temp.settle('retry', 'e3', ', delay => ''0''') , 'retried', 'the head is retried');
select is((select suspend(job_id) from jobs where payload = '"e3"'), 'suspended',
  'the head is suspended');
select is(pg_temp.take(), 'e2', 'suspend frees the slot');
select is((select resume(job_id) from jobs where payload = '"e3"'), 'resumed', 'e3 is resumed');
select is(pg_temp.take(), '', 'e3 waits for the slot');
select is(pg_temp.settle('ack', 'e2') || pg_temp.take(), 'ackede3', 'e3 keeps its position');
select is((select promote(job_id) from jobs where payload = '"e3"'), 'running',
  'promote reports it as running');
select is(pg_temp.settle('ack', 'e3') || pg_temp.take(), 'ackede4', 'e4 runs after e3');
select pg_temp.settle('ack', 'e4');

-- Priority orders groups, not the jobs within one; a delayed job joins when it is due.
select enqueue('q', '"f1"', group_key => 'f');
select enqueue('q', '"f2"', group_key => 'f', priority => 9);
select enqueue('q', '"f0"', group_key => 'f', delay => '1 min');
select enqueue('q', '"f3"', group_key => 'f');
select is(pg_temp.take(), 'f1', 'enqueue order overrides priority within a group');
select is(pg_temp.settle('ack', 'f1') || pg_temp.take(), 'ackedf2', 'f2 follows');
select is(pg_temp.settle('ack', 'f2') || pg_temp.take(), 'ackedf3',
  'a delayed job does not block f3');
select pg_temp.put_group('f4', 'f');
select is(pg_temp.take(), '', 'f4 waits');
select set_config('test.ahead', '230 s', true);
select sweep();
select is(
  (select string_agg(payload #>> '{}', ' ') from claim('q', 'w', 10)), 'f3',
  'f3 runs again after its lease expires');
select is(pg_temp.settle('ack', 'f3') || pg_temp.take(), 'ackedf4', 'f4 was due before f0');
select is(pg_temp.settle('ack', 'f4') || pg_temp.take(), 'ackedf0', 'the delayed job runs last');
select pg_temp.settle('ack', 'f0');

-- group_limit above 1.
select create_queue('two', group_limit => 2);
select pg_temp.put_group('a1 a2 a3 a4 a5', 'a', 'two');
select is(pg_temp.take('two'), 'a1 a2', 'two jobs of a group run');
select is(pg_temp.take('two'), '', 'a third waits');
select is(pg_temp.settle('ack', 'a2') || pg_temp.take('two'), 'ackeda3', 'one ack frees one slot');
select is(pg_temp.settle('ack', 'a1') || pg_temp.settle('ack', 'a3'), 'ackedacked', 'both end');
select is(pg_temp.take('two'), 'a4 a5', 'two acks free two slots');
select is(alter_queue('two', group_limit => 3), true, 'the limit is raised');
select pg_temp.put_group('a6 a7', 'a', 'two');
select is(pg_temp.take('two'), 'a6', 'the new limit applies immediately');

-- dead_group = 'block'.
select create_queue('strict', dead_group => 'block', max_attempts => 1, keep_dead => '1 min');
select pg_temp.put_group('s1 s2 s3', 's', 'strict');
select pg_temp.put_group('t1', 't', 'strict');
select enqueue('strict', '"u"');
select is(pg_temp.take('strict'), 's1 t1 u', 'heads run');
select pg_temp.settle('ack', 't1');
select pg_temp.settle('dead_letter', 'u');
select is(pg_temp.settle('retry', 's1', ', ''boom'''), 'dead', 'a head dies');
select is(pg_temp.take('strict'), '', 'the dead job blocks its group');
select is(pg_temp.live_states('strict'), 's2:waiting s3:waiting', 'the others wait');
select results_eq(
  $$ select queue, group_key, error from blocked_groups() $$, $$ values ('strict', 's', 'boom') $$,
  'blocked_groups lists the group');
select set_config('test.ahead', '10 min', true);
select is((select count from sweep() where task = 'purged'), 1::bigint,
  'sweep purges only the non-blocking dead job');
select is((select count(*) from dead_jobs where queue = 'strict'), 1::bigint,
  'the blocking job remains');
select is(unblock_group('strict', 's'), 1::bigint, 'unblock_group returns the count');
select is(unblock_group('strict', 's'), 0::bigint, 'a second call returns 0');
select is_empty($$ select * from blocked_groups() $$, 'no group is blocked');
select is(pg_temp.take('strict'), 's2', 'the next job runs');
select is(pg_temp.settle('dead_letter', 's2'), 'dead', 's2 dies');
select is(pg_temp.take('strict'), '', 'the group is blocked again');
select isnt_empty($$ select * from redrive((select array_agg(job_id) from blocked_groups())) $$,
  's2 is redriven');
select is(pg_temp.take('strict'), 's2', 'it runs before the parked jobs');
select is(pg_temp.settle('dead_letter', 's2') || pg_temp.take('strict'), 'dead', 'it dies again');
select is(
  discard_dead((select array_agg(job_id) from blocked_groups())), 1::bigint, 's2 is discarded');
select is(pg_temp.take('strict'), 's3', 'discard_dead unblocks the group');

-- Replacing a parked job.
select enqueue('q', '"g1"', group_key => 'g');
select pg_temp.take();
select enqueue('q', '"g2"', group_key => 'g', dedup_key => 'k');
select is(pg_temp.take(), '', 'g2 waits');
select is((enqueue('q', '"g2b"', group_key => 'g', dedup_key => 'k', dedup_mode => 'replace')).outcome,
  'replaced', 'g2 is replaced');
select is(pg_temp.take(), '', 'it still waits');
select is(pg_temp.settle('retry', 'g1', ', delay => ''0'''), 'retried', 'g1 fails');
select is(pg_temp.take() || pg_temp.settle('ack', 'g1') || pg_temp.take(), 'g1ackedg2b',
  'the order is kept');

-- A job that is suspended and then reprioritized does not block its group.
select pg_temp.put_group('s1 s2 s3', 's');
select suspend(job_id), reprioritize(job_id, 5) from jobs where payload = '"s1"';
select is(pg_temp.take(), 's2', 'the next job runs');
select pg_temp.settle('ack', 's2');
select is(
  (select run_at = enqueued_at from claim('q', 'w')), true,
  'an unparked job reports its original run_at');
select pg_temp.settle('ack', 's3');
select is(resume(job_id), 'resumed', 's1 is resumed') from jobs where payload = '"s1"';
select pg_temp.take(), pg_temp.settle('ack', 's1');

-- Moving an unparked job to another group unparks its successor.
select pg_temp.put_group('t1', 't');
select enqueue('q', '"t2"', group_key => 't', dedup_key => 't');
select pg_temp.put_group('t3', 't');
select pg_temp.take(), pg_temp.take(), pg_temp.settle('ack', 't1');
select enqueue('q', '"u"', group_key => 'u', dedup_key => 't', dedup_mode => 'replace');
select is(pg_temp.take(), 'u t3', 'both groups continue');
select pg_temp.settle('ack', 'u'), pg_temp.settle('ack', 't3');

-- A parked job that is replaced with a delay does not run early.
select pg_temp.put_group('w1', 'w');
select enqueue('q', '"w2"', group_key => 'w', dedup_key => 'w');
select pg_temp.take(), pg_temp.take();
select enqueue('q', '"w3"', group_key => 'w', dedup_key => 'w', dedup_mode => 'replace', delay => '1 h');
select pg_temp.put_group('w4', 'w');
select is(pg_temp.take() || pg_temp.settle('ack', 'w1') || pg_temp.take(), 'ackedw4',
  'a later job overtakes it');
select is(pg_temp.settle('ack', 'w4') || pg_temp.take(), 'acked', 'it is not due');
select is(promote(job_id) || pg_temp.take(), 'promotedw3', 'it runs when promoted')
from jobs where payload = '"w3"';
select pg_temp.settle('ack', 'w3');

-- Batches and invalid arguments.
select is(
  (select count(*) from enqueue_many('q', array['1','2','3','4']::jsonb[],
    group_keys => array['m', 'n', 'm', null])), 4::bigint, 'enqueue_many accepts a group per item');
select is(pg_temp.take(), '1 2 4', 'claims respect those groups');
select throws_ok($$ select enqueue('q', group_key => '') $$, '22023',
  'group_key must have 1 to 1000 bytes', 'an empty group key is rejected');
select throws_ok($$ select enqueue('q', group_key => repeat('x', 1001)) $$, '22023',
  'group_key must have 1 to 1000 bytes', 'an oversized group key is rejected');
select throws_ok(
  $$ select enqueue_many('q', array['1','2']::jsonb[], group_keys => array['a', '']) $$, '22023',
  'group_key must have 1 to 1000 bytes', 'a batch rejects an empty group key');
select throws_ok($$ select alter_queue('strict', dead_letter_queue => 'q') $$, '22023',
  'dead_group "block" is not allowed with a dead_letter_queue',
  'block is not allowed with a dead-letter queue');
select throws_ok($$ select unblock_group('q', null) $$, '22023', 'group_key must not be null',
  'null group key');
select throws_ok($$ select unblock_group('nowhere', 'a') $$, 'JQ001', 'no such queue',
  'unknown queue');
select throws_ok(format('select create_queue(''x'', %s)', bad), '22023', null, bad || ' is rejected')
from unnest(array[
  'group_limit => 0', 'group_limit => 10001', 'max_running => 0', 'rate_limit => 0',
  'rate_interval => ''0''', 'rate_interval => ''-1 s''', 'dead_group => ''stop''']) bad;

-- A running job exactly at the tail watermark still holds its group slot.
select create_queue('old' || i), enqueue('old' || i, group_key => 'g') from generate_series(1, 5) i;
select count(*) from generate_series(1, 5) i, claim('old' || i, 'w', 1, '1 h');
select set_config('test.ahead', '10 s', true), sweep();
select count(*) from generate_series(1, 5) i, claim('old' || i, 'w');
select enqueue('old' || i, group_key => 'g') from generate_series(1, 5) i;
select is((select count(*) from generate_series(1, 5) i, claim('old' || i, 'w')), 0::bigint,
  'the oldest job runs, and the next one waits');

-- A blocked job exactly at the head watermark is parked.
select create_queue('front'), enqueue('front', '1', group_key => 'g');
select is(pg_temp.take('front'), '1', 'the head runs');
select enqueue('front', '2', group_key => 'g'), set_config('test.ahead', '11 s', true);
select is(pg_temp.take('front') || pg_temp.live_states('front'), '1:running 2:waiting',
  'the next job is parked');

select * from finish();
rollback;
