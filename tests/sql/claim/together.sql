-- Interactions between groups, dedup keys, policies, limits and trees. many_blocked_jobs.sql has
-- the cases that need hundreds of jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(74);

-- Replayed dead letters bypass a policy's deduplication but join their group.
select create_queue('letters');
select create_queue('short', policy => 'short', dead_letter_queue => 'letters');
select enqueue('short', '"a"'); select pg_temp.take('short'), pg_temp.settle('dead_letter', 'a');
select enqueue('short', '"b"'); select pg_temp.take('short'), pg_temp.settle('dead_letter', 'b');
select enqueue('short', '"c"');
select is((select count(distinct job_id) from redrive_queue('letters')), 2::bigint,
  'two dead letters are replayed');
select is(pg_temp.take('short'), 'c a b', 'neither is deduplicated');
select create_queue('single', policy => 'singleton', dead_letter_queue => 'letters');
select enqueue('single', '"d"', dedup_key => 'u7');
select pg_temp.take('single'), pg_temp.settle('dead_letter', 'd');
select enqueue('single', '"e"', dedup_key => 'u7');
select redrive_queue('letters');
select is(pg_temp.take('single'), 'e', 'one job of the key runs');
select is(pg_temp.settle('ack', 'e') || pg_temp.take('single'), 'ackedd',
  'the replayed job runs next');

-- Replacing a child or a dependency.
select create_queue('parents'), create_queue('stately', policy => 'stately'), create_queue('q');
select enqueue_tree('{"queue": "parents", "payload": "p",
  "children": [{"queue": "stately", "payload": "f", "dedup_key": "k"}]}');
select is((enqueue('stately', '"g"', dedup_key => 'k', dedup_mode => 'replace')).outcome, 'replaced',
  'a child in a group is replaced');
select is(pg_temp.take('stately') || pg_temp.settle('ack', 'g'), 'gacked', 'it runs');
select is(pg_temp.take('parents'), 'p', 'its parent runs next');
select enqueue('q', '"h"', group_key => 'x', dedup_key => 'h');
select enqueue('parents', '"i"', depends_on => array[pg_temp.id('h')]);
select enqueue('q', '"j"', group_key => 'x', dedup_key => 'h', dedup_mode => 'replace');
select is(pg_temp.take('q') || pg_temp.settle('ack', 'j') || pg_temp.take('parents'), 'jackedi',
  'a dependent runs after its replaced dependency');

-- A replacement cannot create a cycle.
select enqueue('q', '"l"', dedup_key => 'l');
select throws_ok(
  $$ select enqueue('q', dedup_key => 'l', dedup_mode => 'replace', parent_id => pg_temp.id('l')) $$,
  'JQ004', 'a job that is replaced cannot become a child', 'a job cannot become its own child');
select enqueue('q', '"m"', depends_on => array[pg_temp.id('l')]), enqueue('q', '"n"');
select throws_ok(
  $$ select enqueue('q', dedup_key => 'l', dedup_mode => 'replace', parent_id => pg_temp.id('n'),
       depends_on => array[pg_temp.id('m')]) $$,
  'JQ004', null, 'a job cannot depend on its dependent');
select is(pg_temp.take('q'), 'l n', 'the failed calls change nothing');
select is(pg_temp.settle('ack', 'l') || pg_temp.take('q'), 'ackedm', 'the dependent still runs');
select purge_queue('q');

-- A replaced parked job keeps its position.
select enqueue_many('q', '{"\"r1\"","\"r2\"","\"r3\""}', group_keys => '{g,g,g}', dedup_keys => '{r1,r2,r3}');
select is(pg_temp.take('q') || pg_temp.take('q'), 'r1', 'r2 and r3 are parked');
select is((enqueue('q', '"new"', group_key => 'g', dedup_key => 'r2', dedup_mode => 'replace')).outcome,
  'replaced', 'r2 is replaced');
select is(pg_temp.take('q'), '', 'it still waits');
select is(pg_temp.settle('ack', 'r1') || pg_temp.take('q'), 'ackednew', 'it runs before r3');
select is((enqueue('q', '"free"', dedup_key => 'r3', dedup_mode => 'replace')).outcome, 'replaced',
  'r3 is replaced by an ungrouped job');
select is(pg_temp.take('q'), 'free', 'that job runs immediately');
select is(pg_temp.settle('ack', 'new') || pg_temp.take('q'), 'acked', 'the group is empty');

-- A redriven or resumed job keeps its position in its group.
select create_queue('back', max_attempts => 2, retry_delay => '0', retry_jitter => '[1,1]');
select enqueue('back', to_jsonb(p), group_key => 'g') from string_to_table('b1 b2 b3', ' ') p;
select is(pg_temp.take('back') || pg_temp.settle('retry', 'b1') || pg_temp.take('back'), 'b1retriedb1',
  'b1 is retried');
select is(pg_temp.settle('retry', 'b1'), 'dead', 'b1 dies');
select is((select outcome from redrive(queue => 'back')), 'redriven', 'b1 is redriven');
select is(pg_temp.take('back') || pg_temp.settle('release', 'b1'), 'b1released',
  'b1 runs first after redrive');
select is((select suspend(job_id) from jobs where payload = '"b1"'), 'suspended',
  'b1 is suspended');
select is((select resume(job_id) from jobs where payload = '"b1"'), 'resumed', 'b1 is resumed');
select is(pg_temp.take('back') || pg_temp.settle('release', 'b1'), 'b1released',
  'b1 runs first after resume');
select is(pg_temp.take_group('back', 3), 'b1 b2 b3', 'b1 leads a batch');
select is(pg_temp.settle('dead_letter', 'b1') || pg_temp.settle('release', 'b2') || pg_temp.settle('release', 'b3'),
  'deadreleasedreleased', 'b1 dies and the others are released');
select redrive(queue => 'back');
select is(pg_temp.take('back'), 'b1', 'b1 runs before the released jobs');
select is(pg_temp.settle('ack', 'b1') || pg_temp.take('back') || pg_temp.settle('ack', 'b2') || pg_temp.take('back'),
  'ackedb2ackedb3', 'the others follow in order');
select pg_temp.settle('ack', 'b3');
select enqueue('back', to_jsonb(p), group_key => 'g') from string_to_table('b2 b3', ' ') p;
select is(pg_temp.take('back'), 'b2', 'a new head runs');

-- A released job waits for an older job's retry, and next_run_at accounts for that.
select is(pg_temp.settle('release', 'b2'), 'released', 'the head is released');
select is(pg_temp.take_group('back', 3), 'b2 b3', 'both jobs form a batch');
select retry(job_id, token, delay => '1 h') from jobs where payload = '"b2"';
select is(pg_temp.settle('release', 'b3'), 'released', 'b3 is released');
select ok(next_run_at('back') > _now() + interval '50 min', 'next_run_at is the time of the retry');
select is(pg_temp.take('back'), '', 'b3 is not claimed');
select ok(next_run_at('back') > _now() + interval '50 min',
  'the empty claim does not change next_run_at');

-- A retry keeps its delay when another job of its batch ends.
select create_queue('run');
select enqueue('run', to_jsonb(p), group_key => 'g') from string_to_table('r1 r2', ' ') p;
select is(pg_temp.take_group('run', 2), 'r1 r2', 'a batch is claimed');
select retry(job_id, token, delay => '1 h') from jobs where payload = '"r2"';
select enqueue('run', '"r3"', group_key => 'g');
select is(pg_temp.settle('release', 'r1') || pg_temp.take('run') || pg_temp.take('run'), 'releasedr1',
  'only the released job runs again');
select is(pg_temp.settle('ack', 'r1') || pg_temp.take('run'), 'acked',
  'the group waits for the retry');

-- suspend, reprioritize and promote during a delay.
select create_queue('moved', retry_delay => '1 min', retry_jitter => '[1,1]');
select enqueue('moved', '"m1"', group_key => 'g'), enqueue('moved', '"m2"', group_key => 'g');
select is(pg_temp.take('moved') || pg_temp.settle('retry', 'm1'), 'm1retried', 'm1 fails');
select suspend(job_id), resume(job_id) from jobs where payload = '"m1"';
select is(pg_temp.take('moved') || pg_temp.settle('ack', 'm2'), 'm2acked',
  'a suspended retry loses its slot');
select promote(pg_temp.id('m1'));
select is(pg_temp.take('moved') || pg_temp.settle('ack', 'm1'), 'm1acked', 'm1 runs when promoted');
select purge_queue('moved');
select enqueue('moved', '"m3"', group_key => 'g', delay => '1 h');
select reprioritize(job_id, 1), promote(job_id) from jobs where payload = '"m3"';
select is(pg_temp.take('moved') || pg_temp.settle('retry', 'm3'), 'm3retried',
  'a promoted job fails');
select enqueue('moved', '"m4"', group_key => 'g');
select is(pg_temp.take('moved'), '', 'its group waits for the retry');
select purge_queue('moved');
select enqueue('moved', '"m5"', group_key => 'g'), enqueue('moved', '"m6"', group_key => 'g');
select is(pg_temp.take('moved') || pg_temp.take('moved'), 'm5', 'm6 is parked');
select enqueue('moved', '"m7"', group_key => 'g', delay => '1 h');
select reprioritize(job_id, 1) from jobs where payload = '"m7"';
select alter_queue('moved', group_limit => 2);
select is(pg_temp.take('moved'), 'm6', 'a new slot goes to m6, not to a delayed job');

-- Raising group_limit.
select create_queue('wide');
select enqueue('wide', to_jsonb(p), group_key => 'g') from string_to_table('s1 s2 s3 s4 s5 s6', ' ') p;
select is(pg_temp.take('wide') || pg_temp.take('wide'), 's1', 'one runs, five wait');
select alter_queue('wide', group_limit => 3);
select is(pg_temp.take('wide'), 's2 s3', 'two more jobs run immediately');
select is(pg_temp.take('wide'), '', 'the new limit applies');
select is(pg_temp.settle('ack', 's1') || pg_temp.take('wide'), 'ackeds4', 'one ack frees one slot');

-- A job expires after it was unparked.
select enqueue('wide', '"t1"', group_key => 't'), alter_queue('wide', group_limit => 1);
select enqueue('wide', '"t2"', group_key => 't', expires_in => '1 min');
select enqueue('wide', '"t3"', group_key => 't');
select is(pg_temp.take('wide') || pg_temp.take('wide'), 't1', 't2 and t3 are parked');
select pg_temp.settle('ack', 't1');
select set_config('test.ahead', '61 s', true);
-- Prevent the next claim from sweeping.
select pg_temp.skip_maintenance('wide');
select ok(pg_temp.take('wide') like '%t3%', 'an expired job does not block its group');

-- A queue's policy overrides the options of publish.
select create_queue('plain'), subscribe('t', 'plain'), subscribe('t', 'single'), subscribe('t', 'stately');
select is(publish('t', '"u"', group_key => 'g'), 3::bigint, 'publish accepts a group key');
select is(
  (select string_agg(concat(queue, ':', group_key), ' ' order by job_id) from jobs where payload = '"u"'),
  'single: stately: plain:g', 'the key applies only in standard queues');
select is(publish('t', '"v"', dedup_key => 'k', dedup_mode => 'replace'), 3::bigint,
  'publish accepts a dedup mode');
select is(publish('t', '"w"', dedup_key => 'k', dedup_mode => 'replace'), 3::bigint,
  'a duplicate is published');
select is(
  (select string_agg(concat(queue, ':', payload #>> '{}'), ' ' order by job_id)
   from jobs where payload in ('"v"', '"w"')),
  'single:v stately:w plain:w single:w', 'only singleton keeps both jobs');

-- A schedule enqueues the first grouped job of a queue.
select create_queue('ticks');
select schedule('s', 'ticks', every => '1 min', payload => '"tick"', group_key => 'g',
  misfire => 'all');  -- The latest tick could be one that is due in a few milliseconds.
select set_config('test.ahead', '200 s', true);
select is(pg_temp.take('ticks'), 'tick', 'the claim that fires the tick returns the job');

-- Group batches with max_running.
select create_queue('few', max_running => 2, group_limit => 2);
select enqueue('few', to_jsonb(p), group_key => 'g') from string_to_table('x1 x2 x3', ' ') p;
select is(pg_temp.take_group('few', 3), 'x1 x2',
  'a batch respects the limit');
select is(pg_temp.take('few'), '', 'no capacity remains');
select is(pg_temp.settle('ack', 'x1') || pg_temp.take('few'), 'ackedx3', 'an ack frees capacity');
select is((select count(*) from jobs where state = 'waiting' and queue = 'few'), 0::bigint,
  'no job stays parked');

-- Slots become free while jobs are parked.
select create_queue('pair', group_limit => 2, dead_group => 'block', retry_delay => '1 h');
select enqueue('pair', to_jsonb(p), group_key => left(p, 1)) from string_to_table('y1 y2 y3 z1 z2 z3', ' ') p;
select pg_temp.take('pair', 1), pg_temp.settle('dead_letter', 'y1');
select pg_temp.take('pair', 1), pg_temp.settle('dead_letter', 'z1');
select is(pg_temp.take('pair') || pg_temp.take('pair'), '', 'dead jobs block both groups');
select redrive(array[(select job_id from dead_jobs where payload = '"y1"')]);
select discard_dead(queue => 'pair');
select set_config('test.ahead', '210 s', true);
select is(pg_temp.take('pair'), 'y1 z2 z3 y2', 'redrive and discard_dead free both slots');
select create_queue('raised');
select enqueue('raised', to_jsonb(p), group_key => 'g') from string_to_table('r1 r2 r3 r4', ' ') p;
select is(pg_temp.take('raised') || pg_temp.take('raised'), 'r1', 'three jobs are parked');
select pg_temp.settle('ack', 'r1'), alter_queue('raised', group_limit => 3);
select is(pg_temp.take('raised'), 'r2 r3 r4', 'a raised limit adds to the job already unparked');

-- A retry keeps its delay.
select pg_temp.settle('retry', 'y1'), suspend(pg_temp.id('y1'));
select is(resume(pg_temp.id('y1')), 'resumed', 'a suspended retry is resumed');
select is((select state from jobs where payload = '"y1"'), 'scheduled', 'it is still scheduled');

-- An unparked dependent is next in its group even before a claim has evaluated it.
select create_queue('turns'), enqueue('turns', '"before"', priority => 9);
select count(*) from enqueue_many('turns', array_fill('"other"'::jsonb, '{30}'));
select enqueue('turns', '"n1"', group_key => 'g', depends_on => array[pg_temp.id('before')]);
select pg_temp.take('turns', 1), pg_temp.settle('ack', 'before');
select enqueue('turns', '"n2"', group_key => 'g', priority => 5);
select is(pg_temp.take('turns', 1), 'n1',
  'a later job with a higher priority does not overtake it');

-- Dead letters follow the policy of the dead-letter queue.
select create_queue('post', policy => 'singleton'), create_queue('senders', dead_letter_queue => 'post');
select enqueue('senders', to_jsonb(p)) from string_to_table('v1 v2 v3', ' ') p;
select pg_temp.take('senders'), pg_temp.settle('dead_letter', 'v1'), pg_temp.settle('dead_letter', 'v2');
select is((select count(*) from claim('post', 'w', 10)), 1::bigint,
  'singleton runs one dead letter at a time');

-- Blocked jobs at the head of a lane are eventually parked, even if every claim is full.
select create_queue('steady'), enqueue('steady', '"holds"', group_key => 'g');
select pg_temp.take('steady');
select enqueue('steady', '"waits"', group_key => 'g') from generate_series(1, 15);
select enqueue('steady', '"first"', priority => 1);
select enqueue('steady', '"then"', depends_on => array[pg_temp.id('first')]);
select pg_temp.take('steady', 1), pg_temp.settle('ack', 'first');
select count(*) from enqueue_many('steady', array_fill('"more"'::jsonb, '{20}'));
select matches(pg_temp.take('steady', 1) || pg_temp.take('steady', 1), 'then',
  'a dependent behind 15 blocked jobs runs within two claims');
select set_config('test.ahead', '230 s', true);
select pg_temp.take('steady', 1), set_config('test.ahead', '232 s', true), pg_temp.take('steady', 1);
select is((select count(*) from jobs where queue = 'steady' and state = 'waiting'), 15::bigint,
  'the blocked jobs are parked');

-- Priority also applies when a claim takes several jobs of a group.
select create_queue('wide2', group_limit => 5);
select enqueue('wide2', '"high"', group_key => 'g', priority => 5) from generate_series(1, 3);
select enqueue('wide2', '"low"') from generate_series(1, 3);
select is(pg_temp.take('wide2', 3), 'high high high', 'higher priorities are claimed first');

select * from finish();
rollback;
