-- depends_on: a job waits until other jobs, in any queue, have ended.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(53);

create function pg_temp.ids(payloads text)
returns bigint[]
language sql
as $$
  select array_agg(pg_temp.id(p))
  from string_to_table(payloads, ' ') p
$$;
create function pg_temp.put(
  payload text, others text default null, on_dead text default null, delay interval default null)
returns text
language sql
as $$
  select outcome from enqueue('q', to_jsonb(put.payload), delay => put.delay,
    depends_on => pg_temp.ids(others), on_dead => put.on_dead)
$$;

select create_queue('q', keep_done => '0', retry_delay => '0', retry_jitter => '[1,1]', max_attempts => 1);
select create_queue('r', keep_done => '0', max_attempts => 1);

-- A job waits for all its dependencies.
select pg_temp.put('a');
select enqueue('r', '"b"');
select pg_temp.put('c', 'a b a');
select pg_temp.put('d', 'c');
select is(pg_temp.states(), 'a:ready b:ready c:waiting d:waiting', 'a job waits for others');
select is(
  (select waits_for from jobs where payload = '"c"'), pg_temp.id('b'),
  'waits_for names one dependency');
select is(pg_temp.take('r') || pg_temp.settle('ack', 'b'), 'backed', 'b ends');
select is(pg_temp.take(), 'a', 'only a is ready');
select is(pg_temp.states(), 'a:running c:waiting d:waiting', 'c still waits for a');
select is(pg_temp.settle('ack', 'a') || pg_temp.take(), 'ackedc', 'c runs after both');
select is(pg_temp.settle('release', 'c') || pg_temp.take(), 'releasedc',
  'c runs again after a release');
select is(pg_temp.settle('ack', 'c') || pg_temp.take(), 'ackedd', 'd runs after c');
select is(pg_temp.settle('ack', 'd') || pg_temp.states(), 'acked', 'all have ended');
select is_empty('table link', 'no links remain');

-- A dependent's delay still applies.
select pg_temp.put('a');
select pg_temp.put('b', 'a', delay => '1 min');
select is(pg_temp.take() || pg_temp.settle('ack', 'a') || pg_temp.take(), 'aacked',
  'b does not run before its run time');
select is(pg_temp.states(), 'b:scheduled', 'b is scheduled');
select set_config('test.ahead', '61 s', true);
select is(pg_temp.take() || pg_temp.settle('ack', 'b'), 'backed', 'b runs when due');

-- Batches.
select pg_temp.put('a');
select is(
  (select string_agg(outcome, ' ') from enqueue_many(
    'q', '{"\"x\"", "\"y\"", "\"z\""}', depends_on => pg_temp.ids('a'), priorities => '{null,1,null}')),
  'inserted inserted inserted', 'a batch shares depends_on');
select is(pg_temp.take() || pg_temp.settle('ack', 'a') || pg_temp.take(), 'aackedy x z',
  'the batch runs in priority order');
select pg_temp.settle('ack', 'x y z');

-- on_dead: a dependency dies or is cancelled.
select pg_temp.put(p) from string_to_table('a b', ' ') p;
select pg_temp.put(coalesce(o, 'null'), 'a b', o) from unnest(array[null, 'run', 'cancel', 'hold']) o;
select pg_temp.put('then', 'null');
select pg_temp.take(n => 1);
select pg_temp.settle('dead_letter', 'a');
select is(
  pg_temp.states(), 'a:dead b:ready null:waiting run:waiting cancel:waiting hold:waiting then:waiting',
  'on_dead waits until all dependencies have ended');
select is(pg_temp.take() || pg_temp.settle('ack', 'b'), 'backed', 'the last dependency ends');
select is(pg_temp.take(), 'run', 'on_dead = run runs the job');
select is(pg_temp.take(), '', 'no other dependent runs');
select is(
  pg_temp.states(), 'a:dead null:cancelled run:running cancel:cancelled hold:suspended then:cancelled',
  'hold suspends; cancel is the default and cascades');
select discard_done(job_id) from done_jobs;
select is(
  (select last_error from jobs where payload = '"hold"'),
  format('job %s did not succeed', pg_temp.id('a')), 'last_error names the failed dependency');
select redrive(pg_temp.ids('a'));
select is(pg_temp.states(), 'a:ready run:running hold:waiting',
  'a held job waits for a redriven dependency');
select is(pg_temp.take() || pg_temp.settle('ack', 'a') || pg_temp.take(), 'aackedhold',
  'it runs after that succeeds');
select pg_temp.settle('ack', 'run hold');
select pg_temp.put(p) from string_to_table('a b', ' ') p;
select pg_temp.put('c', 'a', 'hold');
select pg_temp.put('d', 'b', 'hold');
select cancel(pg_temp.id('a'));
select purge_queue('r');
select is(pg_temp.take(), 'b', 'a cancelled dependency counts as failed');
select is(pg_temp.states(), 'b:running c:suspended d:waiting', 'its dependent is held');
select is(resume(pg_temp.id('c')) || pg_temp.take(), 'resumedc', 'resume runs a held job');
select pg_temp.settle('ack', 'b c');
select is(pg_temp.take() || pg_temp.settle('ack', 'd'), 'dacked',
  'hold has no effect after a success');

-- A dependency is redriven before on_dead is applied.
select pg_temp.put(p) from string_to_table('a b', ' ') p;
select pg_temp.put('c', 'a b');
select pg_temp.take();
select pg_temp.settle('dead_letter', 'b');
select redrive(pg_temp.ids('b'));
select is(pg_temp.settle('ack', 'a') || pg_temp.take(), 'ackedb', 'the redriven dependency runs');
select is(pg_temp.settle('ack', 'b') || pg_temp.take(), 'ackedc', 'the dependent runs after it');
select pg_temp.settle('ack', 'c');

-- A waiting job expires and is redriven.
select pg_temp.put('a');
select enqueue('q', '"b"', depends_on => pg_temp.ids('a'), expires_in => '10 s');
select set_config('test.ahead', '72 s', true);
select is((select count from sweep() where task = 'expired'), 1::bigint,
  'a waiting job can expire');
select redrive(pg_temp.ids('b'));
select is(pg_temp.states(), 'a:ready b:waiting', 'redrive restores its dependencies');
select is(pg_temp.take() || pg_temp.settle('ack', 'a') || pg_temp.take(), 'aackedb',
  'it runs after them');
select pg_temp.settle('ack', 'b');

-- A replaced job keeps its dependents but not its dependencies.
select pg_temp.put('a');
select enqueue('q', '"b"', dedup_key => 'k', depends_on => pg_temp.ids('a'));
select pg_temp.put('c', 'b');
select is(
  (select outcome from enqueue('q', '"b2"', dedup_key => 'k', dedup_mode => 'replace')), 'replaced',
  'a job that waits is replaced');
select is(pg_temp.states(), 'a:ready b2:ready c:waiting', 'it loses its dependencies');
select is(pg_temp.take() || pg_temp.settle('ack', 'b2 a') || pg_temp.take(), 'a b2acked ackedc',
  'it keeps its dependents');
select pg_temp.settle('ack', 'c');

-- Cycles are rejected within and between trees.
select pg_temp.put('p');
select enqueue('q', '"a"', parent_id => pg_temp.id('p'));
select enqueue('q', '"b"', parent_id => pg_temp.id('p'), depends_on => pg_temp.ids('a'));
select is(pg_temp.states(), 'p:waiting a:ready b:waiting',
  'a child may depend on an older sibling');
select throws_ok(
  $$ select enqueue('q', parent_id => pg_temp.id('p'), depends_on => pg_temp.ids('p')) $$, 'JQ004',
  'depends_on could create a dependency cycle', 'a child may not depend on its parent');
select throws_ok(
  $$ select enqueue('q', parent_id => pg_temp.id('a'), depends_on => pg_temp.ids('b')) $$, 'JQ004',
  'depends_on could create a dependency cycle',
  'a child may not depend on its parent''s newer sibling');
select pg_temp.put('x');
select throws_ok(
  $$ select enqueue('q', parent_id => pg_temp.id('a'), depends_on => pg_temp.ids('x')) $$, 'JQ004',
  null, 'a child may not depend on a newer tree');
select lives_ok(
  $$ select enqueue('q', '"y"', parent_id => pg_temp.id('x'), depends_on => pg_temp.ids('b p')) $$,
  'a child may depend on an older tree');
select enqueue('q', '"k"', dedup_key => 'k', delay => '1 h');
select pg_temp.put('l', 'k');
select throws_ok(
  $$ select enqueue('q', dedup_key => 'k', dedup_mode => 'replace', depends_on => pg_temp.ids('l')) $$,
  'JQ004', null, 'a replaced job may not depend on its dependent');
select cancel_tree(pg_temp.id('p'));
select is(pg_temp.take(), '', 'dependents of a cancelled tree are cancelled');
select is(pg_temp.take(), '', 'and so is their parent');

-- A held job can be resumed after an explicit suspend.
select pg_temp.put('o');
select pg_temp.put('h', 'o', 'hold');
select is(pg_temp.take() || pg_temp.settle('dead_letter', 'o') || pg_temp.take(), 'odead',
  'h is held');
select is(suspend(id) || resume(id) || pg_temp.take(), 'suspendedresumedh', 'h runs after resume')
from unnest(pg_temp.ids('h')) id;
select pg_temp.settle('ack', 'h');

-- Claims find an unparked dependent behind running jobs.
select pg_temp.put('u');
select pg_temp.put('v', 'u');
select pg_temp.take();
select pg_temp.put('many') from generate_series(1, 20);
select pg_temp.settle('ack', 'u');
select is(
  right(pg_temp.take(n => 10) || pg_temp.take(n => 10) || pg_temp.take(n => 1), 5), 'manyv',
  'v is claimed behind twenty running jobs');
select cancel(job_id) from jobs where payload in ('"many"', '"v"');

-- A suspended job stays suspended when a replacement adds dependencies.
select pg_temp.put('e');
select enqueue('q', '"f"', dedup_key => 'f');
select suspend(job_id) from jobs where payload = '"f"';
select enqueue('q', '"g"', dedup_key => 'f', dedup_mode => 'replace', depends_on => pg_temp.ids('e'));
select is(pg_temp.take() || pg_temp.settle('ack', 'e') || pg_temp.take(), 'eacked',
  'g stays suspended after e ends');
select is(resume(job_id) || pg_temp.take(), 'resumedg', 'g runs after resume')
from jobs where payload = '"g"';
select pg_temp.settle('ack', 'g');

-- Invalid arguments.
select throws_ok(
  $$ select enqueue('q', depends_on => '{1}') $$, 'JQ003', 'depends_on contains a job that is not live',
  'an ended dependency is rejected');
select throws_ok($$ select enqueue('q', depends_on => '{null}') $$, '22023', null,
  'a null id is rejected');
select throws_ok(
  $$ select enqueue('q', depends_on => array_fill(1::bigint, array[1001])) $$, '22023', null,
  'more than 1000 dependencies are rejected');
select throws_ok($$ select enqueue('q', on_dead => 'die') $$, '22023', 'unknown on_dead',
  'an unknown on_dead is rejected');
select is(
  (select count(*) from enqueue('q', depends_on => '{}')), 1::bigint,
  'an empty depends_on is accepted');

select * from finish();
rollback;
