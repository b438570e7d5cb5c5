-- Trees: a parent waits for its children, and runs when they have ended.
begin;
set local search_path = pgq_sql, tap, public;
\ir support/clock.sql
select plan(134);

-- What a claim takes, by payload; what comes of ending those that run; how all jobs stand.
create function pg_temp.take(n integer default 10, queue text default 'q')
returns text
language sql
as $$
  select coalesce(string_agg(concat(c.payload #>> '{}', ':' || c.children), ' '), '')
  from claim(queue, 'w', n) c
$$;
create function pg_temp.do(what text, payloads text, more text default '')
returns text
language plpgsql
as $$
declare
  told text;
  answers text;
  payload text;
begin
  foreach payload in array string_to_array(payloads, ' ') loop
    execute format(
      'select (%I(job_id, token%s)) from jobs
       where payload = to_jsonb(%L::text) and state = ''running''', what, more, payload) into told;
    answers := concat_ws(' ', answers, told);
  end loop;
  return answers;
end
$$;
create function pg_temp.id(payload text)
returns bigint
language sql
as $$
  select job_id from all_jobs where payload = to_jsonb(id.payload) order by job_id desc limit 1
$$;
create function pg_temp.states()
returns text
language sql
as $$
  select string_agg(concat(payload #>> '{}', ':', state), ' ' order by job_id) from all_jobs
$$;
create function pg_temp.put(payload text, parent text default null, queue text default 'q')
returns text
language sql
as $$
  select outcome from enqueue(
    put.queue, to_jsonb(put.payload), parent_id => case when parent is not null then pg_temp.id(parent) end)
$$;
-- Children are gone when their parent runs: who is who is noted before.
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

select create_queue('q', retry_delay => '0', retry_jitter => '[1,1]', max_attempts => 2);
select create_queue('r', max_attempts => 1);

-- Children of a job that does not run, in its queue and in another.
select pg_temp.put('p');
select is(pg_temp.put('a', 'p'), 'inserted', 'a child');
select pg_temp.put('b', 'p', 'r');
select is(pg_temp.states(), 'p:waiting a:ready b:ready', 'a parent waits for its children');
select is(
  (select array_agg(parent_id order by job_id) from jobs), array[null, pg_temp.id('p'), pg_temp.id('p')],
  'children know their parent');
select is(promote(pg_temp.id('p')), 'waiting', 'and cannot be hurried');
select pg_temp.note();
select is(pg_temp.take(), 'a', 'the child runs');
select is(pg_temp.do('ack', 'a', ', ''{"n": 1}'''), 'acked', 'and ends');
select is(pg_temp.take(), '', 'one is left');
select is(
  (select row(total, unfinished, suspended, dead)::text from child_counts(array[pg_temp.id('p')])),
  '(2,1,0,0)', 'which child_counts shows');
select is(pg_temp.take(queue => 'r'), 'b', 'it runs in its own queue');
select is(pg_temp.do('dead_letter', 'b', ', ''oh'''), 'dead', 'and dies');
select is(pg_temp.take(), 'p:2', 'then the parent runs, and is told how many it had');
select is(pg_temp.results('p'), 'a:acked:{"n": 1} b:dead:oh', 'and what has become of them');
select is(pg_temp.do('retry', 'p') || pg_temp.take(), 'retriedp:2', 'also in its second try');
select is(pg_temp.do('ack', 'p'), 'acked', 'it ends');
select is_empty('table link', 'and nothing is left');
select is(pg_temp.states(), 'b:dead', 'but the dead child');
select throws_ok(
  $$ select redrive(array[pg_temp.id('b')]) $$, 'JQ003', 'no such live job to be the parent',
  'which cannot come back without its parent');
select is_empty($$ select redrive(queue => 'r') $$, 'and is left out with its queue');
select is(discard_dead(queue => 'r'), 1::bigint, 'it can be discarded');
select throws_ok(
  $$ select enqueue('q', parent_id => 1) $$, 'JQ003', 'no such live job to be the parent',
  'a parent must live');

-- A handler adds children to its own job.
select pg_temp.put('p');
select pg_temp.take();
select pg_temp.put('a', 'p');
select pg_temp.put('b', 'a');
select is(pg_temp.states(), 'p:running a:waiting b:ready', 'a job that runs goes on');
select is(pg_temp.do('ack', 'p'), 'acked', 'its ack ends that run');
select is(pg_temp.states(), 'p:waiting a:waiting b:ready', 'and lets it wait');
select is(
  (select row(attempt, token, worker, lease_until)::text from jobs where payload = '"p"'),
  '(0,1,,)', 'with all attempts before it, and nobody else''s token');
select is(ack(pg_temp.id('p'), 1), 'lost', 'the old lease is over');
select is(pg_temp.take(), 'b', 'grandchildren first');
select is(pg_temp.do('retry', 'b') || pg_temp.take(), 'retriedb', 'who may need another try');
select is(pg_temp.do('ack', 'b') || pg_temp.take(), 'ackeda:1', 'then children');
select is(pg_temp.do('ack', 'a') || pg_temp.take(), 'ackedp:1', 'then the job itself');
select pg_temp.put('c', 'p');
select is(pg_temp.do('ack', 'p'), 'acked', 'it may add more');
select is(pg_temp.take(), 'c', 'for which it waits again');
select is(pg_temp.do('ack', 'c') || pg_temp.take(), 'ackedp:2', 'as often as it likes');
select is(pg_temp.do('ack', 'p') || coalesce(pg_temp.states(), ''), 'acked', 'until it adds none');

-- Batches: parents among others, children of one parent.
select pg_temp.put(p) from string_to_table('p1 x p2', ' ') p;
select pg_temp.take();
select results_eq(
  $$ select ordinal, outcome from enqueue_many('r', '{"\"1\"","\"2\"","\"3\""}', parent_id => pg_temp.id('p2')) $$,
  $$ values (1::bigint, 'inserted'), (2, 'inserted'), (3, 'inserted') $$, 'many children at once');
select is(
  (select string_agg(outcome, ' ') from (select array_agg(job_id) i, array_agg(token) t from jobs
    where state = 'running') j cross join ack_many(j.i, j.t)), 'acked acked acked',
  'an ack of many knows the parent among them');
select is(pg_temp.states(), 'p2:waiting 1:ready 2:ready 3:ready', 'and lets it wait');
select is(pg_temp.take(3, 'r') || pg_temp.do('ack', '1 3 2'), '1 2 3acked acked acked', 'all end');
select is(pg_temp.take() || pg_temp.do('ack', 'p2'), 'p2:3acked', 'once');

-- What fails, runs out or expires.
select pg_temp.put('p');
select pg_temp.take();
select pg_temp.put('a', 'p');
select is(pg_temp.do('retry', 'p') || pg_temp.take(), 'retrieda', 'a failed parent waits, too');
select is(pg_temp.do('ack', 'a') || pg_temp.take(), 'ackedp:1', 'before its retry');
select set_config('test.ahead', '31 s', true);
select is(pg_temp.take(), '', 'its lease runs out at the last attempt');
select is(pg_temp.states(), 'p:dead', 'so it dies');
select isnt_empty('table link', 'what is known of its children is kept');
select is(
  (select string_agg(outcome, ' ') from redrive(array[pg_temp.id('p')])) || pg_temp.take(),
  'redrivenp:1', 'for when it is redriven');
select pg_temp.do('ack', 'p');
select enqueue('q', '"p"', expires_in => '1 min');
select pg_temp.put('a', 'p');
select set_config('test.ahead', '93 s', true);
select is(pg_temp.take(), '', 'a parent that waits can expire');
select is(pg_temp.states(), 'p:dead a:dead', 'and takes its children along');
select results_eq(
  'select reason from dead_jobs order by job_id', $$ values ('expired'), ('parent died') $$, 'as is said');
select discard_dead(queue => 'q');
select is_empty('table link', 'a discarded parent leaves nothing');

-- A dead parent takes all below it along, and any member brings them back.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a"}, {"payload": "b", "children": [{"payload": "c", "queue": "r"}, {"payload": "d"}]}]}');
select pg_temp.note();
select is(pg_temp.take() || pg_temp.do('ack', 'a d'), 'a dacked acked', 'some end');
select pg_temp.take(queue => 'r');
select suspend(pg_temp.id('p'));
select resume(pg_temp.id('p'));
select is(pg_temp.take(), '', 'a parent that is resumed does not run before its children');
select is(pg_temp.states(), 'p:waiting b:waiting c:running', 'but waits again');
update job set expires_at = _now() where id = pg_temp.id('p');
select sweep();
select is(pg_temp.states(), 'p:dead b:dead c:dead', 'all die, also what runs');
select results_eq(
  $$ select ordinal, job_id, outcome from redrive(array[pg_temp.id('c')]) $$,
  $$ values (1::bigint, pg_temp.id('c'), 'redriven'), (2, pg_temp.id('p'), 'redriven'),
    (3, pg_temp.id('b'), 'redriven') $$, 'all come back');
select is(pg_temp.states(), 'p:waiting b:waiting c:ready', 'as they were');
select is(pg_temp.take(queue => 'r') || pg_temp.do('ack', 'c'), 'cacked', 'the last leaf ends');
select is(pg_temp.take() || pg_temp.do('ack', 'b'), 'b:2acked', 'its parent');
select is(pg_temp.take() || pg_temp.results('p'), 'p:2a:acked b:acked', 'and the root, with all results');
select is(pg_temp.do('ack', 'p'), 'acked', 'the end');

-- A child that died alone comes back alone; its parent waits for it anew.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a"}, {"payload": "b"}, {"payload": "c"}]}');
select pg_temp.take();
select pg_temp.do('dead_letter', 'a b');
select is(
  (select string_agg(outcome, ' ') from redrive(queue => 'q', n => 1)), 'redriven', 'one of two comes back');
select is(pg_temp.states(), 'p:waiting a:ready b:dead c:running', 'and no other');
select is(pg_temp.do('ack', 'c') || pg_temp.take(), 'ackeda', 'it runs');
select is(pg_temp.do('ack', 'a') || pg_temp.take(), 'ackedp:3', 'then the parent');
select redrive(array[pg_temp.id('b')]);
select is(pg_temp.do('ack', 'p') || pg_temp.take(), 'ackedb', 'which waits if one comes back meanwhile');
select is(pg_temp.do('ack', 'b') || pg_temp.take(), 'ackedp:3', 'and runs again');
select pg_temp.do('ack', 'p');

-- on_dead: what becomes of a parent whose child dies.
select enqueue('q', to_jsonb(o), on_dead => o) from string_to_table('run cancel hold', ' ') o;
select pg_temp.put(o || '1', o) from string_to_table('run cancel hold', ' ') o;
select pg_temp.put(o || '2', o) from string_to_table('run cancel hold', ' ') o;
select pg_temp.take();
select pg_temp.do('dead_letter', 'run1 cancel1 hold1');
select is(pg_temp.take(), '', 'nothing is decided while others run');
select pg_temp.do('ack', 'run2 cancel2 hold2');
select is(pg_temp.take(), 'run:2', 'one runs');
select is(
  (select string_agg(concat(payload #>> '{}', ':', state, ':', last_error), ' ' order by job_id)
    from jobs where payload <> '"run"'),
  format('hold:suspended:job %s did not succeed', pg_temp.id('hold1')), 'one is held, one cancelled');
select redrive(array[pg_temp.id('hold1')]);
select is(pg_temp.states() ~ 'hold:ready|hold:waiting', true, 'a redrive lets the one go on that is held');
select is(pg_temp.take(), 'hold1', 'behind its child');
select pg_temp.do('dead_letter', 'hold1');
select is(pg_temp.take(), '', 'if that dies again, it is held again');
select is(resume(pg_temp.id('hold')) || pg_temp.take(), 'resumedhold:2', 'until resume');
select pg_temp.do('ack', 'hold run');
select discard_dead(queue => 'q');

-- cancel, cancel_tree.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a", "children": [{"payload": "b"}, {"payload": "c"}]}, {"payload": "d"}]}');
select pg_temp.note();
select is(cancel(pg_temp.id('a')), 'has children', 'a parent is not cancelled by itself');
select is(cancel(pg_temp.id('b')), 'cancelled', 'a leaf is');
select is(pg_temp.take(1), 'c', 'one runs');
select is(cancel(pg_temp.id('a'), cascade => true), 'cancelled', 'a parent with all below it');
select is(pg_temp.states(), 'p:waiting d:ready', 'the rest stays');
select pg_temp.take();
select pg_temp.do('ack', 'd');
select is(pg_temp.take() || pg_temp.results('p'), 'p:2a:cancelled d:acked', 'and is told');
select pg_temp.put('e', 'p');
select pg_temp.put('f', 'e');
select is(cancel_tree(pg_temp.id('f')), 3::bigint, 'any member ends the whole tree, also if it runs');
select is(cancel_tree(1), 0::bigint, 'nothing is left');
select is(cancel(1, cascade => true), 'gone', 'nor here');
select throws_ok('select cancel_tree(null)', '22023', null, 'cancel_tree needs a job');
select throws_ok('select cancel(1, null)', '22023', null, 'cascade must be said');
select is_empty('table link', 'no links are left');

-- pause_children, resume_children.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a"}, {"payload": "b"}, {"payload": "c", "children": [{"payload": "d"}]}]}');
select is(pg_temp.take(1), 'a', 'one runs');
select is(pause_children(pg_temp.id('p')), 2::bigint, 'those are held that do not run');
select is(
  pg_temp.states(), 'p:waiting a:running b:suspended c:suspended d:ready', 'of the job itself alone');
select is(
  (select string_agg(row(c.*)::text, ' ') from child_counts(array[pg_temp.id('p'), pg_temp.id('c'), 1]) c),
  format('(%s,3,3,2,0) (%s,1,1,0,0)', pg_temp.id('p'), pg_temp.id('c')), 'as child_counts shows');
select is(pause_children(pg_temp.id('p')), 0::bigint, 'once');
select is(resume_children(pg_temp.id('p')), 2::bigint, 'and let go again');
select is(pg_temp.take(), 'd b', 'a child that has children waits for them');
select throws_ok('select pause_children(null)', '22023', null, 'pause_children needs a job');
select throws_ok('select resume_children(null)', '22023', null, 'resume_children, too');
select throws_ok('select child_results(null)', '22023', null, 'child_results, too');
select throws_ok('select child_counts(null)', '22023', null, 'child_counts needs jobs');
select cancel_tree(pg_temp.id('p'));

-- In a group: a parent that waits has no place.
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "group_key": "g", "children": [
  {"payload": "a", "group_key": "g"}, {"payload": "b", "group_key": "g"}]}');
select enqueue('q', '"later"', group_key => 'g');
select is(pg_temp.take(), 'a', 'children may be of its group');
select is(pg_temp.do('ack', 'a') || pg_temp.take(), 'ackedb', 'in turn');
select is(
  pg_temp.do('ack', 'b') || pg_temp.take(), 'ackedlater', 'a parent that waits is not in the line');
select is(pg_temp.do('ack', 'later') || pg_temp.take(), 'ackedp:2', 'and joins it then');
select pg_temp.put('c', 'p');
select enqueue('q', '"last"', group_key => 'g');
select is(pg_temp.do('ack', 'p') || pg_temp.take(), 'ackedc last', 'others go on while it waits again');
select pg_temp.do('ack', 'c last');
select is(pg_temp.take() || pg_temp.do('ack', 'p'), 'p:3acked', 'then it runs');

-- Whoever waits for a job does not cost it its place in the line.
select count(*) from enqueue_many('q', array_fill('"x"'::jsonb, array[20]));
select count(*) from enqueue_tree('{"queue": "q", "payload": "p", "children": [
  {"payload": "a", "group_key": "g"}]}');
select enqueue('q', '"urgent"', group_key => 'g', priority => 5);
select is(pg_temp.take(1), 'a', 'a child is not overtaken from another lane');
select pg_temp.do('ack', 'a'), purge_queue('q');

-- Dedup keys.
select enqueue('q', '"p"', dedup_key => 'k');
select pg_temp.put('a', 'p');
select is(
  (select outcome from enqueue('q', '"p2"', dedup_key => 'k', dedup_mode => 'replace')), 'inserted',
  'a parent is not replaced');
select is(pg_temp.states(), 'p:waiting a:ready p2:ready', 'but followed');
select is(
  (select outcome from enqueue('q', '"b"', dedup_key => 'k', parent_id => pg_temp.id('p'))), 'existing',
  'a job that is there already is nobody''s child');
select enqueue('q', '"b"', dedup_key => 'b', parent_id => pg_temp.id('p'));
select is(
  (select outcome from enqueue('q', '"c"', dedup_key => 'b', dedup_mode => 'replace')), 'replaced',
  'a child can be replaced');
select is(
  (select parent_id from jobs where payload = '"c"'), pg_temp.id('p'), 'and keeps its parent');
select pg_temp.take();
select is(pg_temp.do('ack', 'a p2') || pg_temp.take(), 'acked acked', 'which waits for it');
select is(pg_temp.do('ack', 'c') || pg_temp.take(), 'ackedp:2', 'and only then runs');
select pg_temp.do('ack', 'p');

-- A queue is purged or dropped: parents elsewhere go on, and so do children.
select pg_temp.put('p');
select enqueue_many('r', '{"\"1\"","\"2\""}', parent_id => pg_temp.id('p'));
select pg_temp.put('c', '1');
select is(purge_queue('r'), 2::bigint, 'all children are purged');
select is(pg_temp.take(), 'c p:2', 'their parent runs, and a child that has lost its own');
select is(pg_temp.do('ack', 'p c'), 'acked acked', 'both end');
select pg_temp.put('p');
select pg_temp.put('a', 'p', 'r');
select drop_queue('r', force => true);
select is(pg_temp.take() || pg_temp.do('ack', 'p'), 'p:1acked', 'the same if the queue is dropped');

-- Dead letters: the parent of one is told; the family of one is not kept.
select create_queue('letters');
select create_queue('s', dead_letter_queue => 'letters', max_attempts => 1);
select pg_temp.put('p', queue => 's');
select pg_temp.put('a', 'p', 's');
select is(pg_temp.take(queue => 's') || pg_temp.do('retry', 'a', ', ''oh'''), 'adead', 'a child becomes a letter');
select is(pg_temp.take(queue => 's'), 'p:1', 'its parent runs');
select is((select error from child_results(pg_temp.id('p'))), 'oh', 'and knows why');
select pg_temp.put('b', 'p');
select is(pg_temp.do('dead_letter', 'p'), 'dead', 'a parent becomes a letter');
select is(pg_temp.states() ~ 'b:dead', true, 'its child is dead');
select is_empty('table link', 'nothing else is kept');
select discard_dead(queue => 'q');
select purge_queue('letters');

-- Children that are acked together, by a transaction that has made no links itself.
select pg_temp.put('p');
select pg_temp.put('a', 'p'), pg_temp.put('b', 'p');
select is(pg_temp.take(), 'a b', 'two children run');
select set_config(_setting_name('links'), '', true);
select ack_many(array_agg(job_id), array_agg(token), array_agg(payload))
from (select * from jobs where state = 'running' order by job_id) j;
select is(
  pg_temp.take() || (select string_agg(result #>> '{}', '') from child_results(pg_temp.id('p'))),
  'p:2ab', 'their parent runs and has the results');
select pg_temp.do('ack', 'p');

-- In a group, whoever has to wait for a child makes way for those behind, and so does who is held.
create function pg_temp.line(payloads text, on_dead text default null)
returns void
language sql
as $$
  select enqueue('q', to_jsonb(p), group_key => 'g', on_dead => line.on_dead)
  from string_to_table(payloads, ' ') p
$$;
create function pg_temp.two_claims()
returns text
language plpgsql
as $$
declare
  taken text := pg_temp.take();
begin
  return (
    select string_agg(p, ' ' order by p)
    from string_to_table(concat_ws(' ', taken, pg_temp.take()), ' ') p where p <> '');
end
$$;
select pg_temp.line('p z');
select is(pg_temp.two_claims(), 'p', 'one of two in a group runs');
select pg_temp.put('c', 'p');
select is(pg_temp.do('ack', 'p') || pg_temp.two_claims(), 'ackedc z', 'and is acked before its child');
select pg_temp.do('ack', 'c z');
select is(pg_temp.two_claims() || pg_temp.do('ack', 'p'), 'p:1acked', 'it runs again');
select pg_temp.line('p z');
select pg_temp.two_claims();
select pg_temp.put('c', 'p');
select is(pg_temp.do('retry', 'p') || pg_temp.two_claims(), 'retriedc z', 'or fails before it');
select pg_temp.do('ack', 'c z'), pg_temp.two_claims(), pg_temp.do('ack', 'p');
select pg_temp.line('y');
select pg_temp.line('p', 'hold');
select pg_temp.line('z');
select pg_temp.two_claims();
select pg_temp.put('c', 'p');
select is(
  pg_temp.two_claims() || pg_temp.do('dead_letter', 'c') || pg_temp.do('ack', 'y')
    || pg_temp.two_claims(), 'cdeadackedz', 'or is held, since the child is lost');
select pg_temp.do('ack', 'z'), cancel(pg_temp.id('p')), discard_dead(queue => 'q');

-- A parent that is suspended stays so, whatever becomes of its children.
select pg_temp.put('p');
select suspend(pg_temp.id('p'));
select pg_temp.put('a', 'p');
select is(pg_temp.two_claims() || pg_temp.do('ack', 'a'), 'aacked', 'its child runs');
select is(pg_temp.two_claims(), null, 'it does not');
select is(resume(pg_temp.id('p')) || pg_temp.two_claims(), 'resumedp:1', 'until it is resumed');
select pg_temp.do('ack', 'p');

-- A child that was held when its parent died is found by sweep.
select pg_temp.put('p');
select pg_temp.put('a', 'p');
update job set parent_id = null where id = pg_temp.id('a');
select pg_temp.note();
update link set child = false;
select _dead_letter_jobs(array[pg_temp.id('p')], 'failed');
update link set child = true;
select is(pg_temp.states(), 'p:dead a:ready', 'a child was left');
select is((select count from sweep() where task = 'stranded'), 1::bigint, 'sweep ends it');
select is(pg_temp.states(), 'p:dead a:dead', 'too');
select discard_dead(queue => 'q');

-- A job that waits for one that is gone is let go, and links without a job are removed.
select pg_temp.put('p');
select pg_temp.put('a', 'p');
delete from job where id = pg_temp.id('a');
insert into link values (1, 2, true);
select is((select count from sweep() where task = 'stranded'), 1::bigint, 'sweep finds who waits for nobody');
select is(pg_temp.take(), 'p:1', 'who may run');
select is((select count(*) from link where job_id = 1), 0::bigint, 'and removes what nobody needs');

select * from finish();
rollback;
