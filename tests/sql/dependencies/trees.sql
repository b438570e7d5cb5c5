-- Trees: a parent waits for its children, and runs when they have ended.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(136);

-- Like take, but appends each parent's number of children.
create function pg_temp.take_tree(n integer default 10, queue text default 'q')
returns text
language sql
as $$
  select coalesce(string_agg(concat(c.payload #>> '{}', ':' || c.children), ' '), '')
  from claim(queue, 'w', n) c
$$;
create function pg_temp.put(payload text, parent text default null, queue text default 'q')
returns text
language sql
as $$
  select outcome from enqueue(
    put.queue, to_jsonb(put.payload), parent_id => case when parent is not null then pg_temp.id(parent) end)
$$;
-- Records payloads by id, because children are deleted before their parent runs.
create temp table seen (job_id bigint primary key, payload jsonb);
create function pg_temp.note()
returns void
language sql
as $$
  insert into seen select job_id, payload from all_jobs on conflict do nothing
$$;
create function pg_temp.results(payload text)
returns text
language sql
as $$
  select string_agg(
    concat_ws(':', s.payload #>> '{}', r.outcome, r.result, r.error), ' ' order by r.child_id)
  from child_results(pg_temp.id(payload)) r
  left join seen s on s.job_id = r.child_id
$$;

select create_queue('q', keep_done => '0', retry_delay => '0', retry_jitter => '[1,1]', max_attempts => 2);
select create_queue('r', keep_done => '0', max_attempts => 1);

-- Children of a queued job that tolerates failures, in two queues.
select enqueue('q', '"p"', on_dead => 'run');
select is(pg_temp.put('a', 'p'), 'inserted', 'a child is added');
select pg_temp.put('b', 'p', 'r');
select is(pg_temp.states(), 'p:waiting a:ready b:ready', 'a parent waits for its children');
select is(
  (select array_agg(parent_id order by job_id) from jobs), array[null, pg_temp.id('p'), pg_temp.id('p')],
  'children have a parent_id');
select is(promote(pg_temp.id('p')), 'waiting', 'a waiting parent cannot be promoted');
select pg_temp.note();
select is(pg_temp.take_tree(), 'a', 'the child runs');
select is(pg_temp.settle('ack', 'a', ', ''{"n": 1}'''), 'acked', 'the child is acked');
select is(pg_temp.take_tree(), '', 'the parent waits for the second child');
select is(
  (select row(total, unfinished, suspended, dead)::text from child_counts(array[pg_temp.id('p')])),
  '(2,1,0,0)', 'child_counts shows one unfinished child');
select is(pg_temp.take_tree(queue => 'r'), 'b', 'it runs in its own queue');
select is(pg_temp.settle('dead_letter', 'b', ', ''oh'''), 'dead', 'the second child dies');
select is(pg_temp.take_tree(), 'p:2', 'the parent runs and gets the child count');
select is(pg_temp.results('p'), 'a:acked:{"n": 1} b:dead:oh', 'child_results has both outcomes');
select is(pg_temp.settle('retry', 'p') || pg_temp.take_tree(), 'retriedp:2',
  'a retry gets the count too');
select is(pg_temp.settle('ack', 'p'), 'acked', 'the parent is acked');
select is_empty('table link', 'no links remain');
select is(pg_temp.states(), 'b:dead', 'the dead child remains');
select throws_ok(
  $$ select redrive(array[pg_temp.id('b')]) $$, 'JQ003', 'parent_id is not a live job',
  'a child cannot be redriven without its parent');
select is_empty($$ select redrive(queue => 'r') $$, 'redrive of the queue skips it');
select is(discard_dead(queue => 'r'), 1::bigint, 'it can be discarded');
select throws_ok(
  $$ select enqueue('q', parent_id => 1) $$, 'JQ003', 'parent_id is not a live job',
  'a parent must be live');

-- A handler adds children to its own job.
select pg_temp.put('p');
select pg_temp.take_tree();
select pg_temp.put('a', 'p');
select pg_temp.put('b', 'a');
select is(pg_temp.states(), 'p:running a:waiting b:ready', 'the parent keeps running');
select is(pg_temp.settle('ack', 'p'), 'acked', 'ack ends the attempt');
select is(pg_temp.states(), 'p:waiting a:waiting b:ready', 'the parent then waits');
select is(
  (select row(attempt, token, worker, lease_until)::text from jobs where payload = '"p"'),
  '(0,1,,)', 'its attempts are reset and its token is kept');
select is(ack(pg_temp.id('p'), 1), 'lost', 'the old lease is invalid');
select is(pg_temp.take_tree(), 'b', 'the grandchild runs first');
select is(pg_temp.settle('retry', 'b') || pg_temp.take_tree(), 'retriedb',
  'the ancestors wait for its retry');
select is(pg_temp.settle('ack', 'b') || pg_temp.take_tree(), 'ackeda:1', 'the child runs next');
select is(pg_temp.settle('ack', 'a') || pg_temp.take_tree(), 'ackedp:1', 'the root runs last');
select pg_temp.put('c', 'p');
select is(pg_temp.settle('ack', 'p'), 'acked', 'the parent adds another child');
select is(pg_temp.take_tree(), 'c', 'the parent waits again');
select is(pg_temp.settle('ack', 'c') || pg_temp.take_tree(), 'ackedp:2', 'the parent runs again');
select is(pg_temp.settle('ack', 'p') || pg_temp.states(), 'acked',
  'an ack without new children ends it');

-- Batches.
select pg_temp.put(p) from string_to_table('p1 x p2', ' ') p;
select pg_temp.take_tree();
select results_eq(
  $$ select ordinal, outcome from enqueue_many('r', '{"\"1\"","\"2\"","\"3\""}', parent_id => pg_temp.id('p2')) $$,
  $$ values (1::bigint, 'inserted'), (2, 'inserted'), (3, 'inserted') $$,
  'enqueue_many adds children');
select is(
  (select string_agg(outcome, ' ') from (select array_agg(job_id) i, array_agg(token) t from jobs
    where state = 'running') j cross join ack_many(j.i, j.t)), 'acked acked acked',
  'ack_many accepts a batch with a parent');
select is(pg_temp.states(), 'p2:waiting 1:ready 2:ready 3:ready', 'only the parent is requeued');
select is(pg_temp.take_tree(3, 'r') || pg_temp.settle('ack', '1 3 2'), '1 2 3acked acked acked',
  'the children end');
select is(pg_temp.take_tree() || pg_temp.settle('ack', 'p2'), 'p2:3acked', 'the parent runs once');

-- Retries, expired leases and expiry.
select pg_temp.put('p');
select pg_temp.take_tree();
select pg_temp.put('a', 'p');
select is(pg_temp.settle('retry', 'p') || pg_temp.take_tree(), 'retrieda',
  'a retried parent waits for its child');
select is(pg_temp.settle('ack', 'a') || pg_temp.take_tree(), 'ackedp:1',
  'the retry runs after the child');
select set_config('test.ahead', '31 s', true);
select is(pg_temp.take_tree(), '', 'its lease expires at the last attempt');
select is(pg_temp.states(), 'p:dead', 'the parent dies');
select isnt_empty('table link', 'its links are kept');
select is(
  (select string_agg(outcome, ' ') from redrive(array[pg_temp.id('p')])) || pg_temp.take_tree(),
  'redrivenp:1', 'a redriven parent has its child count');
select pg_temp.settle('ack', 'p');
select enqueue('q', '"p"', expires_in => '1 min');
select pg_temp.put('a', 'p');
select set_config('test.ahead', '93 s', true);
select is(pg_temp.take_tree(), '', 'a parent that waits can expire');
select is(pg_temp.states(), 'p:dead a:dead', 'its children die with it');
select results_eq(
  'select reason from dead_jobs order by job_id', $$ values ('expired'), ('parent died') $$,
  'the child''s reason is parent died');
select discard_dead(queue => 'q');
select is_empty('table link', 'discard_dead deletes the links');

-- Descendants die with their parent, and redriving any member restores the tree.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a"}, {"payload": "b", "children": [{"payload": "c", "queue": "r"}, {"payload": "d"}]}]}');
select pg_temp.note();
select is(pg_temp.take_tree() || pg_temp.settle('ack', 'a d'), 'a dacked acked', 'two leaves end');
select pg_temp.take_tree(queue => 'r');
select suspend(pg_temp.id('p'));
select resume(pg_temp.id('p'));
select is(pg_temp.take_tree(), '', 'a parent that is resumed does not run before its children');
select is(pg_temp.states(), 'p:waiting b:waiting c:running', 'it is parked again');
update job set expires_at = _now() where id = pg_temp.id('p');
select sweep();
select is(pg_temp.states(), 'p:dead b:dead c:dead', 'all descendants die, including running ones');
select results_eq(
  $$ select ordinal, job_id, outcome from redrive(array[pg_temp.id('c')]) $$,
  $$ values (1::bigint, pg_temp.id('c'), 'redriven'), (2, pg_temp.id('p'), 'redriven'),
    (3, pg_temp.id('b'), 'redriven') $$, 'the whole tree is redriven');
select is(pg_temp.states(), 'p:waiting b:waiting c:ready', 'the parents wait again');
select is(pg_temp.take_tree(queue => 'r') || pg_temp.settle('ack', 'c'), 'cacked',
  'the last leaf ends');
select is(pg_temp.take_tree() || pg_temp.settle('ack', 'b'), 'b:2acked', 'its parent runs');
select is(pg_temp.take_tree() || pg_temp.results('p'), 'p:2a:acked b:acked',
  'the root runs with all results');
select is(pg_temp.settle('ack', 'p'), 'acked', 'the root is acked');

-- A child of a live parent is redriven alone, and the parent waits for it again.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "on_dead": "run", "children": [
  {"payload": "a"}, {"payload": "b"}, {"payload": "c"}]}');
select pg_temp.take_tree();
select pg_temp.settle('dead_letter', 'a b');
select is(
  (select string_agg(outcome, ' ') from redrive(queue => 'q', n => 1)), 'redriven',
  'one of two dead children is redriven');
select is(pg_temp.states(), 'p:waiting a:ready b:dead c:running', 'its sibling stays dead');
select is(pg_temp.settle('ack', 'c') || pg_temp.take_tree(), 'ackeda', 'the redriven child runs');
select is(pg_temp.settle('ack', 'a') || pg_temp.take_tree(), 'ackedp:3', 'the parent runs next');
select redrive(array[pg_temp.id('b')]);
select is(pg_temp.settle('ack', 'p') || pg_temp.take_tree(), 'ackedb',
  'a running parent waits for a redriven child');
select is(pg_temp.settle('ack', 'b') || pg_temp.take_tree(), 'ackedp:3', 'the parent runs again');
select pg_temp.settle('ack', 'p');

-- on_dead for a parent whose child dies.
select enqueue('q', to_jsonb(o), on_dead => o) from string_to_table('run cancel hold', ' ') o;
select pg_temp.put(o || '1', o) from string_to_table('run cancel hold', ' ') o;
select pg_temp.put(o || '2', o) from string_to_table('run cancel hold', ' ') o;
select pg_temp.take_tree();
select pg_temp.settle('dead_letter', 'run1 cancel1 hold1');
select is(pg_temp.take_tree(), '', 'on_dead waits until all children have ended');
select pg_temp.settle('ack', 'run2 cancel2 hold2');
select is(pg_temp.take_tree(), 'run:2', 'run runs the parent');
select is(
  (select string_agg(concat(payload #>> '{}', ':', state, ':', last_error), ' ' order by job_id)
    from jobs where payload <> '"run"'),
  format('hold:suspended:job %s did not succeed', pg_temp.id('hold1')),
  'hold suspends and cancel ends the parent');
select discard_done(pg_temp.id('cancel'));
select redrive(array[pg_temp.id('hold1')]);
select is(pg_temp.states() ~ 'hold:ready|hold:waiting', true,
  'redriving the child releases the hold');
select is(pg_temp.take_tree(), 'hold1', 'the child runs first');
select pg_temp.settle('dead_letter', 'hold1');
select is(pg_temp.take_tree(), '', 'a second death holds the parent again');
select is(resume(pg_temp.id('hold')) || pg_temp.take_tree(), 'resumedhold:2',
  'resume runs the held parent');
select pg_temp.settle('ack', 'hold run');
select discard_dead(queue => 'q');

-- cancel, cancel_tree.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "on_dead": "run", "children": [
  {"payload": "a", "children": [{"payload": "b"}, {"payload": "c"}]}, {"payload": "d"}]}');
select pg_temp.note();
select is(cancel(pg_temp.id('a')), 'has children', 'cancelling a parent requires cascade');
select is(cancel(pg_temp.id('b')), 'cancelled', 'a leaf is cancelled');
select is(pg_temp.take_tree(1), 'c', 'c runs');
select is(cancel(pg_temp.id('a'), cascade => true), 'cancelled', 'cascade cancels the subtree');
select is(pg_temp.states(), 'p:waiting d:ready', 'the rest of the tree remains');
select pg_temp.take_tree();
select pg_temp.settle('ack', 'd');
select is(pg_temp.take_tree() || pg_temp.results('p'), 'p:2a:cancelled d:acked',
  'child_results shows the cancellation');
select pg_temp.put('e', 'p');
select pg_temp.put('f', 'e');
select is(cancel_tree(pg_temp.id('f')), 3::bigint, 'cancel_tree of a leaf cancels the whole tree');
select is(cancel_tree(1), 0::bigint, 'cancel_tree of a missing job returns 0');
select is(cancel(1, cascade => true), 'gone', 'cancel of a missing job returns gone');
select throws_ok('select cancel_tree(null)', '22023', null, 'cancel_tree rejects null');
select throws_ok('select cancel(1, null)', '22023', null, 'a null cascade is rejected');
select is_empty('table link', 'no links are left');

-- pause_children, resume_children.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a"}, {"payload": "b"}, {"payload": "c", "children": [{"payload": "d"}]}]}');
select is(pg_temp.take_tree(1), 'a', 'one child runs');
select is(pause_children(pg_temp.id('p')), 2::bigint, 'the other children are suspended');
select is(
  pg_temp.states(), 'p:waiting a:running b:suspended c:suspended d:ready',
  'grandchildren are not suspended');
select is(
  (select string_agg(row(c.*)::text, ' ') from child_counts(array[pg_temp.id('p'), pg_temp.id('c'), 1]) c),
  format('(%s,3,3,2,0) (%s,1,1,0,0)', pg_temp.id('p'), pg_temp.id('c')),
  'child_counts shows suspended children');
select is(pause_children(pg_temp.id('p')), 0::bigint, 'a second call suspends nothing');
select is(resume_children(pg_temp.id('p')), 2::bigint, 'the children are resumed');
select is(pg_temp.take_tree(), 'd b', 'a child that has children waits for them');
select throws_ok('select pause_children(null)', '22023', null, 'pause_children rejects null');
select throws_ok('select resume_children(null)', '22023', null, 'resume_children rejects null');
select throws_ok('select child_results(null)', '22023', null, 'child_results rejects null');
select throws_ok('select child_counts(null)', '22023', null, 'child_counts rejects null');
select cancel_tree(pg_temp.id('p'));

-- A waiting parent holds no group slot.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "group_key": "g", "children": [
  {"payload": "a", "group_key": "g"}, {"payload": "b", "group_key": "g"}]}');
select enqueue('q', '"later"', group_key => 'g');
select is(pg_temp.take_tree(), 'a', 'a child can run in its parent''s group');
select is(pg_temp.settle('ack', 'a') || pg_temp.take_tree(), 'ackedb', 'the children run in order');
select is(
  pg_temp.settle('ack', 'b') || pg_temp.take_tree(), 'ackedlater',
  'a later job overtakes the parent');
select is(pg_temp.settle('ack', 'later') || pg_temp.take_tree(), 'ackedp:2',
  'the parent runs next');
select pg_temp.put('c', 'p');
select enqueue('q', '"last"', group_key => 'g');
select is(pg_temp.settle('ack', 'p') || pg_temp.take_tree(), 'ackedc last',
  'a requeued parent frees its slot');
select pg_temp.settle('ack', 'c last');
select is(pg_temp.take_tree() || pg_temp.settle('ack', 'p'), 'p:3acked', 'the parent runs again');

-- A child keeps its position in its group.
select count(*) from enqueue_many('q', array_fill('"x"'::jsonb, array[20]));
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a", "group_key": "g"}]}');
select enqueue('q', '"urgent"', group_key => 'g', priority => 5);
select is(pg_temp.take_tree(1), 'a', 'a child is not overtaken from another lane');
select pg_temp.settle('ack', 'a'), purge_queue('q');

-- Dedup keys.
select enqueue('q', '"p"', dedup_key => 'k');
select pg_temp.put('a', 'p');
select is(
  (select outcome from enqueue('q', '"p2"', dedup_key => 'k', dedup_mode => 'replace')), 'inserted',
  'a parent is not replaced');
select is(pg_temp.states(), 'p:waiting a:ready p2:waiting', 'the new job waits for it');
select is(
  (select outcome from enqueue('q', '"b"', dedup_key => 'k', parent_id => pg_temp.id('p'))), 'existing',
  'a duplicate child returns existing');
select enqueue('q', '"b"', dedup_key => 'b', parent_id => pg_temp.id('p'));
select is(
  (select outcome from enqueue('q', '"c"', dedup_key => 'b', dedup_mode => 'replace')), 'replaced',
  'a child can be replaced');
select is(
  (select parent_id from jobs where payload = '"c"'), pg_temp.id('p'), 'it keeps its parent');
select pg_temp.take_tree();
select is(pg_temp.settle('ack', 'a') || pg_temp.take_tree(), 'acked',
  'the parent waits for the replacement');
select is(pg_temp.settle('ack', 'c') || pg_temp.take_tree(), 'ackedp:2',
  'the parent runs after it');
select pg_temp.settle('ack', 'p'), pg_temp.take_tree(), pg_temp.settle('ack', 'p2');

-- Purging or dropping a queue does not block relatives in other queues.
select enqueue('q', '"p"', on_dead => 'run');
select enqueue_many('r', '{"\"1\"","\"2\""}', parent_id => pg_temp.id('p'));
select pg_temp.put('c', '1');
select is(purge_queue('r'), 2::bigint, 'all children are purged');
select is(pg_temp.take_tree(), 'c p:2', 'the parent and the orphaned grandchild run');
select is(pg_temp.settle('ack', 'p c'), 'acked acked', 'both end');
select enqueue('q', '"p"', on_dead => 'run');
select pg_temp.put('a', 'p', 'r');
select drop_queue('r', force => true);
select is(pg_temp.take_tree() || pg_temp.settle('ack', 'p'), 'p:1acked',
  'drop_queue also unblocks the parent');

-- A dead letter is reported to its parent, and keeps its links until it ends.
select create_queue('letters', keep_done => '0');
select create_queue('s', keep_done => '0', dead_letter_queue => 'letters', max_attempts => 1);
select enqueue('s', '"p"', on_dead => 'run');
select pg_temp.put('a', 'p', 's');
select is(pg_temp.take_tree(queue => 's') || pg_temp.settle('retry', 'a', ', ''oh'''), 'adead',
  'a child becomes a dead letter');
select is(pg_temp.take_tree(queue => 's'), 'p:1', 'its parent runs');
select is((select error from child_results(pg_temp.id('p'))), 'oh', 'child_results has the error');
select pg_temp.put('b', 'p');
select is(pg_temp.settle('dead_letter', 'p'), 'dead', 'a parent becomes a dead letter');
select is(pg_temp.states() ~ 'b:dead', true, 'its child is dead');
select discard_dead(queue => 'q');
select purge_queue('letters');
select is_empty('table link', 'no links remain');

-- A transaction that created no links acks several children.
select pg_temp.put('p');
select pg_temp.put('a', 'p'), pg_temp.put('b', 'p');
select is(pg_temp.take_tree(), 'a b', 'two children run');
select set_config(_setting_name('links'), '', true);
select ack_many(array_agg(job_id), array_agg(token), array_agg(payload))
from (select * from jobs where state = 'running' order by job_id) j;
select is(
  pg_temp.take_tree() || (select string_agg(result #>> '{}', '') from child_results(pg_temp.id('p'))),
  'p:2ab', 'their parent runs and has the results');
select pg_temp.settle('ack', 'p');

-- A parent frees its group slot when it waits for a child or is held.
create function pg_temp.put_in_g(payloads text, on_dead text default null)
returns void
language sql
as $$
  select enqueue('q', to_jsonb(p), group_key => 'g', on_dead => put_in_g.on_dead)
  from string_to_table(payloads, ' ') p
$$;
create function pg_temp.two_claims()
returns text
language plpgsql
as $$
declare
  taken text := pg_temp.take_tree();
begin
  return (
    select string_agg(p, ' ' order by p)
    from string_to_table(concat_ws(' ', taken, pg_temp.take_tree()), ' ') p where p <> '');
end
$$;
select pg_temp.put_in_g('p z');
select is(pg_temp.two_claims(), 'p', 'the group''s head runs');
select pg_temp.put('c', 'p');
select is(pg_temp.settle('ack', 'p') || pg_temp.two_claims(), 'ackedc z',
  'an acked parent frees its slot');
select pg_temp.settle('ack', 'c z');
select is(pg_temp.two_claims() || pg_temp.settle('ack', 'p'), 'p:1acked', 'it runs again');
select pg_temp.put_in_g('p z');
select pg_temp.two_claims();
select pg_temp.put('c', 'p');
select is(pg_temp.settle('retry', 'p') || pg_temp.two_claims(), 'retriedc z',
  'a retried parent frees its slot');
select pg_temp.settle('ack', 'c z'), pg_temp.two_claims(), pg_temp.settle('ack', 'p');
select pg_temp.put_in_g('y');
select pg_temp.put_in_g('p', 'hold');
select pg_temp.put_in_g('z');
select pg_temp.two_claims();
select pg_temp.put('c', 'p');
select is(
  pg_temp.two_claims() || pg_temp.settle('dead_letter', 'c') || pg_temp.settle('ack', 'y')
    || pg_temp.two_claims(), 'cdeadackedz', 'a held parent frees its slot');
select pg_temp.settle('ack', 'z'), cancel(pg_temp.id('p')), discard_dead(queue => 'q');

-- A suspended parent stays suspended when its children end.
select pg_temp.put('p');
select suspend(pg_temp.id('p'));
select pg_temp.put('a', 'p');
select is(pg_temp.two_claims() || pg_temp.settle('ack', 'a'), 'aacked', 'its child runs');
select is(pg_temp.two_claims(), null, 'the parent is not claimed');
select is(resume(pg_temp.id('p')) || pg_temp.two_claims(), 'resumedp:1',
  'the parent runs after resume');
select pg_temp.settle('ack', 'p');

-- sweep finds a child that was locked when its parent died.
select pg_temp.put('p');
select pg_temp.put('a', 'p');
update job set parent_id = null where id = pg_temp.id('a');
select pg_temp.note();
update link set child = false;
select _dead_letter_jobs(array[pg_temp.id('p')], 'failed');
update link set child = true;
select is(pg_temp.states(), 'p:dead a:ready', 'the child is stranded');
select is((select count from sweep() where task = 'stranded'), 1::bigint, 'sweep reports it');
select is(pg_temp.states(), 'p:dead a:dead', 'the child is dead');
select discard_dead(queue => 'q');

-- sweep unparks a job that waits for a missing job, and deletes orphaned links.
select pg_temp.put('p');
select pg_temp.put('a', 'p');
delete from job where id = pg_temp.id('a');
insert into link values (1, 2, true);
select is((select count from sweep() where task = 'stranded'), 1::bigint,
  'sweep reports the stranded parent');
select is(pg_temp.take_tree(), 'p:1', 'the parent runs');
select is((select count(*) from link where job_id = 1), 0::bigint, 'the orphaned link is deleted');

select throws_ok(
  $$ select enqueue('q', parent_id => currval('job_id_seq') + 1) $$,
  'JQ003', 'parent_id is not a live job', 'a job cannot be its own parent');
select throws_ok(
  $$ select enqueue_many('q', '{1,2}', parent_id => currval('job_id_seq') + 2) $$,
  'JQ003', 'parent_id is not a live job', 'nor can a job of a batch');

select * from finish();
rollback;
