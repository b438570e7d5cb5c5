-- Groups: jobs with one group_key run in turn, in the order in which they were enqueued.
begin;
set local search_path = pgq_sql, tap, public;
\ir support/clock.sql
select plan(110);

-- What a claim takes, by payload; and ends of what runs, by payload.
create function pg_temp.take(n integer default 10, queue text default 'q')
returns text
language sql
as $$
  select coalesce(string_agg(c.payload #>> '{}', ' '), '') from claim(queue, 'w', n) c
$$;
create function pg_temp.do(what text, payload text, more text default '')
returns text
language plpgsql
as $$
declare
  told text;
begin
  execute format(
    'select (%I(job_id, token%s)) from jobs where payload = to_jsonb(%L::text) and state = ''running''',
    what, more, payload) into told;
  return told;
end
$$;
create function pg_temp.states(queue text default 'q')
returns text
language sql
as $$
  select string_agg(concat(j.payload #>> '{}', ':', j.state), ' ' order by j.job_id)
  from jobs j where j.queue = states.queue
$$;
create function pg_temp.put(payloads text, group_key text, queue text default 'q')
returns void
language sql
as $$
  select enqueue(queue, to_jsonb(p), group_key => put.group_key)
  from string_to_table(payloads, ' ') p
$$;

select create_queue('q', retry_delay => '10 s', retry_jitter => '[1,1]', max_attempts => 2);

-- One after the other.
select pg_temp.put('a1 a2 a3', 'a');
select pg_temp.put('b1 b2', 'b');
select enqueue('q', '"free"');
select is(pg_temp.take(), 'a1 b1 free', 'a claim takes the head of each group, and what has none');
select is(pg_temp.take(), '', 'the others wait');
select is(
  pg_temp.states(), 'a1:running a2:waiting a3:waiting b1:running b2:waiting free:running',
  'and are seen to wait');
select pg_temp.do('ack', 'free');
select is(pg_temp.do('ack', 'a1'), 'acked', 'the head ends');
select is(pg_temp.take(), 'a2', 'and the next one has its turn');
select is(pg_temp.do('ack', 'a2'), 'acked', 'it ends too');
select pg_temp.put('a4', 'a');
select is(pg_temp.take(1), 'a3', 'who waits comes before who has just come');
select is(pg_temp.do('ack', 'a3') || pg_temp.take(), 'ackeda4', 'and then that one');
select is(pg_temp.do('ack', 'a4') || pg_temp.take(), 'acked', 'an empty group has nobody');
select pg_temp.put('a5', 'a');
select is(pg_temp.take(), 'a5', 'a group that was empty goes on');
select pg_temp.do('ack', 'a5');

-- The head fails: its group waits for it.
select is(pg_temp.do('retry', 'b1'), 'retried', 'a head fails');
select is(pg_temp.take(), '', 'its group waits for the retry');
select set_config('test.ahead', '11 s', true);
select is(pg_temp.take(), 'b1', 'which comes first');
select is(pg_temp.do('release', 'b1') || pg_temp.take(), 'releasedb1', 'so does what is given back');
select is(pg_temp.do('release', 'b1', ', ''1 min'''), 'released', 'or snoozes');
select is(pg_temp.take(), '', 'for as long as it sleeps');
select set_config('test.ahead', '72 s', true);
select is(pg_temp.take(), 'b1', 'then it comes');
-- The lease runs out.
select set_config('test.ahead', '103 s', true);
select is((select count from sweep() where task = 'exhausted'), 1::bigint, 'a lease runs out for good');
select is(pg_temp.take(), 'b2', 'a dead head makes way');
select is(pg_temp.do('dead_letter', 'b2'), 'dead', 'a job can be dead at once');

-- The other ends: cancel, expiry, purge, another priority, another payload.
select pg_temp.put('c1 c2 c3 c4 c5 c6', 'c');
select is(pg_temp.take(), 'c1', 'c1 runs');
select is(pg_temp.take(), '', 'the rest wait');
select is(
  (select cancel(job_id) from jobs where payload = '"c1"') || pg_temp.take(), 'cancelledc2',
  'a cancelled head makes way');
select is(
  (select cancel(job_id) from jobs where payload = '"c3"'), 'cancelled', 'one that waits goes');
select is(pg_temp.do('ack', 'c2') || pg_temp.take(), 'ackedc4', 'and is not missed');
select is(
  (select reprioritize(job_id, 5) from jobs where payload = '"c6"'), 'reprioritized',
  'one that waits may have another priority');
select pg_temp.do('ack', 'c4');
select is(pg_temp.take(), 'c5', 'which does not bring it before its elders');
select is(pg_temp.do('ack', 'c5') || pg_temp.take(), 'ackedc6', 'it has its turn');
select pg_temp.do('ack', 'c6');

select enqueue('q', '"d1"', group_key => 'd', expires_in => '1 min');
select enqueue('q', '"d2"', group_key => 'd', expires_in => '1 min');
select enqueue('q', '"d3"', group_key => 'd');
select is(pg_temp.take(), 'd1', 'd1 runs');
select is(pg_temp.take(), '', 'the rest wait');
select set_config('test.ahead', '165 s', true);
select is((select count from sweep() where task = 'expired'), 2::bigint, 'two expire');
select is(pg_temp.take(), 'd3', 'and make way');
select pg_temp.put('d4 d5', 'd');
select pg_temp.take();
select is(pg_temp.do('retry', 'd3', ', delay => ''1 h'''), 'retried', 'a head is to come back late');
select is(purge_queue('q'), 3::bigint, 'purge removes it and those that wait');
select pg_temp.put('d6', 'd');
select is(pg_temp.take(), 'd6', 'and the group is free');
select pg_temp.do('ack', 'd6');

-- What is suspended is out of the line.
select pg_temp.put('e1 e2 e3', 'e');
select is(pg_temp.take(2), 'e1', 'e1 runs');
select is(
  (select suspend(job_id) from jobs where payload = '"e2"'), 'suspended', 'one that waits is held');
select is(pg_temp.do('ack', 'e1') || pg_temp.take(), 'ackede3', 'its successor does not wait for it');
select is(
  (select resume(job_id) from jobs where payload = '"e2"'), 'resumed', 'it is let go');
select is(pg_temp.take(), '', 'into the line');
select pg_temp.put('e4', 'e');
select is(pg_temp.do('retry', 'e3', ', delay => ''0''') , 'retried', 'the head is given back');
select is((select suspend(job_id) from jobs where payload = '"e3"'), 'suspended', 'and held');
select is(pg_temp.take(), 'e2', 'then the next one runs');
select is((select resume(job_id) from jobs where payload = '"e3"'), 'resumed', 'it is let go');
select is(pg_temp.take(), '', 'and waits');
select is(pg_temp.do('ack', 'e2') || pg_temp.take(), 'ackede3', 'in its old place');
select is((select promote(job_id) from jobs where payload = '"e3"'), 'running', 'promote says so');
select is(pg_temp.do('ack', 'e3') || pg_temp.take(), 'ackede4', 'before who came after it');
select pg_temp.do('ack', 'e4');

-- Priority orders groups, not the jobs within one; a delayed job joins when it is due.
select enqueue('q', '"f1"', group_key => 'f');
select enqueue('q', '"f2"', group_key => 'f', priority => 9);
select enqueue('q', '"f0"', group_key => 'f', delay => '1 min');
select enqueue('q', '"f3"', group_key => 'f');
select is(pg_temp.take(), 'f1', 'the order of enqueue counts, not the priority');
select is(pg_temp.do('ack', 'f1') || pg_temp.take(), 'ackedf2', 'f2 follows');
select is(pg_temp.do('ack', 'f2') || pg_temp.take(), 'ackedf3', 'f3 does not wait for what is not due');
select pg_temp.put('f4', 'f');
select is(pg_temp.take(), '', 'f4 waits');
select set_config('test.ahead', '230 s', true);
select sweep();
select is(
  (select string_agg(payload #>> '{}', ' ') from claim('q', 'w', 10)), 'f3',
  'f3 comes again, whose lease ran out');
select is(pg_temp.do('ack', 'f3') || pg_temp.take(), 'ackedf4', 'f4 was in the line first');
select is(pg_temp.do('ack', 'f4') || pg_temp.take(), 'ackedf0', 'then what has joined it since');
select pg_temp.do('ack', 'f0');

-- Several at once.
select create_queue('two', group_limit => 2);
select pg_temp.put('a1 a2 a3 a4 a5', 'a', 'two');
select is(pg_temp.take(10, 'two'), 'a1 a2', 'two of a group have a turn');
select is(pg_temp.take(10, 'two'), '', 'and no more');
select is(pg_temp.do('ack', 'a2') || pg_temp.take(10, 'two'), 'ackeda3', 'one makes way for one');
select is(pg_temp.do('ack', 'a1') || pg_temp.do('ack', 'a3'), 'ackedacked', 'both end');
select is(pg_temp.take(10, 'two'), 'a4 a5', 'two more');
select is(alter_queue('two', group_limit => 3), true, 'the limit rises');
select pg_temp.put('a6 a7', 'a', 'two');
select is(pg_temp.take(10, 'two'), 'a6', 'at once');

-- A dead job blocks its group, if the queue says so.
select create_queue('strict', dead_group => 'block', max_attempts => 1, keep_dead => '1 min');
select pg_temp.put('s1 s2 s3', 's', 'strict');
select pg_temp.put('t1', 't', 'strict');
select enqueue('strict', '"u"');
select is(pg_temp.take(10, 'strict'), 's1 t1 u', 'heads run');
select pg_temp.do('ack', 't1');
select pg_temp.do('dead_letter', 'u');
select is(pg_temp.do('retry', 's1', ', ''boom'''), 'dead', 'a head dies');
select is(pg_temp.take(10, 'strict'), '', 'and blocks its group');
select is(pg_temp.states('strict'), 's2:waiting s3:waiting', 'the others wait');
select results_eq(
  $$ select queue, group_key, error from blocked_groups() $$, $$ values ('strict', 's', 'boom') $$,
  'blocked_groups says so');
select set_config('test.ahead', '10 min', true);
select is((select count from sweep() where task = 'purged'), 1::bigint,
  'what blocks is not purged, however old');
select is((select count(*) from dead_jobs where queue = 'strict'), 1::bigint, 'it is there');
select is(unblock_group('strict', 's'), 1::bigint, 'somebody lets the group go on');
select is(unblock_group('strict', 's'), 0::bigint, 'once');
select is_empty($$ select * from blocked_groups() $$, 'none is blocked');
select is(pg_temp.take(10, 'strict'), 's2', 'the next one has its turn');
select is(pg_temp.do('dead_letter', 's2'), 'dead', 'which dies');
select is(pg_temp.take(10, 'strict'), '', 'and blocks');
select isnt_empty($$ select * from redrive((select array_agg(job_id) from blocked_groups())) $$,
  'it is brought back');
select is(pg_temp.take(10, 'strict'), 's2', 'before those that wait');
select is(pg_temp.do('dead_letter', 's2') || pg_temp.take(10, 'strict'), 'dead', 'it dies again');
select is(
  discard_dead((select array_agg(job_id) from blocked_groups())), 1::bigint, 'and is discarded');
select is(pg_temp.take(10, 'strict'), 's3', 'then the last one has its turn');

-- Replaced.
select enqueue('q', '"g1"', group_key => 'g');
select pg_temp.take();
select enqueue('q', '"g2"', group_key => 'g', dedup_key => 'k');
select is(pg_temp.take(), '', 'g2 waits');
select is((enqueue('q', '"g2b"', group_key => 'g', dedup_key => 'k', dedup_mode => 'replace')).outcome,
  'replaced', 'and gets another payload');
select is(pg_temp.take(), '', 'it still waits');
select is(pg_temp.do('retry', 'g1', ', delay => ''0'''), 'retried', 'g1 fails');
select is(pg_temp.take() || pg_temp.do('ack', 'g1') || pg_temp.take(), 'g1ackedg2b', 'each in turn');

-- What is put aside, and then moved, holds up nobody.
select pg_temp.put('s1 s2 s3', 's');
select suspend(job_id), reprioritize(job_id, 5) from jobs where payload = '"s1"';
select is(pg_temp.take(), 's2', 'behind one that is suspended and has another priority');
select pg_temp.do('ack', 's2');
select is(
  (select run_at = enqueued_at from claim('q', 'w')), true, 'who has waited tells since when');
select pg_temp.do('ack', 's3');
select is(resume(job_id), 'resumed', 'the first one is resumed') from jobs where payload = '"s1"';
select pg_temp.take(), pg_temp.do('ack', 's1');

-- Who was let go and is then moved to another group makes way, too.
select pg_temp.put('t1', 't');
select enqueue('q', '"t2"', group_key => 't', dedup_key => 't');
select pg_temp.put('t3', 't');
select pg_temp.take(), pg_temp.take(), pg_temp.do('ack', 't1');
select enqueue('q', '"u"', group_key => 'u', dedup_key => 't', dedup_mode => 'replace');
select is(pg_temp.take(), 'u t3', 'one goes, the next one comes');
select pg_temp.do('ack', 'u'), pg_temp.do('ack', 't3');

-- Who has waited and is then put off does not run before its time.
select pg_temp.put('w1', 'w');
select enqueue('q', '"w2"', group_key => 'w', dedup_key => 'w');
select pg_temp.take(), pg_temp.take();
select enqueue('q', '"w3"', group_key => 'w', dedup_key => 'w', dedup_mode => 'replace', delay => '1 h');
select pg_temp.put('w4', 'w');
select is(pg_temp.take() || pg_temp.do('ack', 'w1') || pg_temp.take(), 'ackedw4', 'another one runs');
select is(pg_temp.do('ack', 'w4') || pg_temp.take(), 'acked', 'it is not due');
select is(promote(job_id) || pg_temp.take(), 'promotedw3', 'until it is promoted')
from jobs where payload = '"w3"';
select pg_temp.do('ack', 'w3');

-- Many at once, and what is refused.
select is(
  (select count(*) from enqueue_many('q', array['1','2','3','4']::jsonb[],
    group_keys => array['m', 'n', 'm', null])), 4::bigint, 'enqueue_many takes a group for each');
select is(pg_temp.take(), '1 2 4', 'and heeds them');
select throws_ok($$ select enqueue('q', group_key => '') $$, '22023',
  'group_key must have 1 to 1000 bytes', 'an empty group key is refused');
select throws_ok($$ select enqueue('q', group_key => repeat('x', 1001)) $$, '22023',
  'group_key must have 1 to 1000 bytes', 'one that is too long, too');
select throws_ok(
  $$ select enqueue_many('q', array['1','2']::jsonb[], group_keys => array['a', '']) $$, '22023',
  'group_key must have 1 to 1000 bytes', 'in a batch');
select throws_ok($$ select alter_queue('strict', dead_letter_queue => 'q') $$, '22023',
  'dead_group "block" is not allowed with a dead_letter_queue', 'dead letters and blocked groups exclude each other');
select throws_ok($$ select unblock_group('q', null) $$, '22023', 'group_key must not be null', 'null');
select throws_ok($$ select unblock_group('nowhere', 'a') $$, 'JQ001', 'no such queue', 'no queue');
select throws_ok(format('select create_queue(''x'', %s)', bad), '22023', null, bad || ' is refused')
from unnest(array[
  'group_limit => 0', 'group_limit => 10001', 'max_running => 0', 'rate_limit => 0',
  'rate_interval => ''0''', 'rate_interval => ''-1 s''', 'dead_group => ''stop''']) bad;

-- Sweeps begin at the oldest job that lives. If that one runs, its group is busy all the same.
select create_queue('old' || i), enqueue('old' || i, group_key => 'g') from generate_series(1, 5) i;
select count(*) from generate_series(1, 5) i, claim('old' || i, 'w', 1, '1 h');
select set_config('test.ahead', '10 s', true), sweep();
select count(*) from generate_series(1, 5) i, claim('old' || i, 'w');
select enqueue('old' || i, group_key => 'g') from generate_series(1, 5) i;
select is((select count(*) from generate_series(1, 5) i, claim('old' || i, 'w')), 0::bigint,
  'the oldest job runs, and the next one waits');

-- Who has to wait is put aside, also where claims begin to look.
select create_queue('front'), enqueue('front', '1', group_key => 'g');
select is(pg_temp.take(queue => 'front'), '1', 'one runs');
select enqueue('front', '2', group_key => 'g'), set_config('test.ahead', '11 s', true);
select is(pg_temp.take(queue => 'front') || pg_temp.states('front'), '1:running 2:waiting', 'one waits');

select * from finish();
rollback;
