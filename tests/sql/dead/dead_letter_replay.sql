-- A replayed dead letter is the job that redrive would return, with its tree and its dependents.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(59);

select create_queue(name, keep_done => '0') from string_to_table('letters other', ' ') name;
select create_queue('plain', keep_done => '1 h', retry_delay => '7 s');
select create_queue('q', keep_done => '1 h', retry_delay => '7 s', dead_letter_queue => 'letters');
select create_queue('parts', keep_done => '0', dead_letter_queue => 'other');

create function pg_temp.put(payload text, queue text, parent text default null)
returns void language sql as $$
  select enqueue(queue, to_jsonb(put.payload), parent_id => pg_temp.id(parent))
$$;
create function pg_temp.kill(payload text) returns text language sql as $$
  select dead_letter_job(pg_temp.id(kill.payload), 'error of ' || kill.payload)
$$;
create function pg_temp.letter(payload text) returns bigint language sql as $$
  select max(j.job_id) from jobs j where j.payload ->> 'payload' = letter.payload
$$;
create function pg_temp.results(payload text) returns text language sql as $$
  select string_agg(concat_ws(':', outcome, result), ' ') from child_results(pg_temp.id(payload))
$$;
create function pg_temp.reset() returns void language sql as $$
  select purge_queue(queue) from queues;
  select cancel(job_id) from jobs;
  select discard_dead(array(select job_id from dead_jobs));
  select discard_done(job_id) from done_jobs;
$$;

-- Settings.
select enqueue(name, '"own"', priority => 9, max_attempts => 1, visibility_timeout => '1 h',
  expires_in => '2 days', retry_backoff => 'linear', retry_factor => 1.1, retry_delay => '3 s',
  retry_max_delay => '4 s', retry_jitter => '[1,2]', headers => '{"h": 1}', group_key => 'g',
  dedup_key => 'k', options => '{"keep_done": "0", "keep_dead": "3 days", "max_run_time": "5 s"}'),
  enqueue(name, '"inherited"')
from string_to_table('plain q', ' ') name;
select alter_queue(name, max_attempts => 8, retry_delay => '1 h', visibility_timeout => '1 s',
  expires_in => '1 s', keep_done => '9 h')
from string_to_table('plain q', ' ') name;
create function pg_temp.settings(name text) returns setof jsonb language sql as $$
  select to_jsonb(j) - '{job_id,queue,token,run_at,expires_at,enqueued_at}'::text[]
    || jsonb_build_object('expiry', date_trunc('hour', expires_at - run_at), 'keep_dead', get_keep_dead(job_id))
  from jobs j where queue = name order by payload
$$;
create temp table enqueued as select payload, enqueued_at from jobs where queue = 'q';
select dead_letter_job(job_id, 'down') from jobs;
select redrive(queue => 'plain'), redrive_queue('letters');
select results_eq($$ select pg_temp.settings('q') $$, $$ select pg_temp.settings('plain') $$,
  'a replay has the settings of a redrive');
select set_eq($$ select payload, enqueued_at from jobs where queue = 'q' $$, 'table enqueued',
  'it keeps enqueued_at');
select dead_letter_job(job_id, 'again') from jobs;
select redrive(queue => 'plain'), redrive_queue('letters');
select results_eq($$ select pg_temp.settings('q') $$, $$ select pg_temp.settings('plain') $$,
  'and so does a second one');
select is((select array_agg(redrives) from jobs), '{2,2,2,2}', 'both count as redrives');
select pg_temp.reset();
select enqueue('letters', '{"schema": "pgq_sql.dead-letter.v1", "queue": "q", "payload": "old"}');
select redrive_queue('letters');
select results_eq($$ select max_attempts, keep_done from jobs $$, $$ values (8, interval '9 h') $$,
  'a dead letter without restore_data gets the current settings');
select pg_temp.reset();
select alter_queue(name, keep_done => '0', reset => '{expires_in,visibility_timeout}')
from string_to_table('plain q', ' ') name;

-- A parent keeps the results of its children, in their order.
select pg_temp.put('p', 'q');
select pg_temp.put(c, 'parts', 'p') from string_to_table('a b', ' ') c;
select pg_temp.id('p') as parent \gset
select pg_temp.take('parts'), pg_temp.settle('ack', 'b', ', ''2''');
select pg_temp.settle('dead_letter', 'a');
select is((select count(*) from redrive_queue('other')), 1::bigint, 'a child is replayed');
select is(pg_temp.take(), '', 'its parent waits for it');
select pg_temp.take('parts'), pg_temp.settle('ack', 'a', ', ''1''');
create temp table first_run as select job_id, token from claim('q', 'w');
select dead_letter(job_id, token) from first_run;
select pg_temp.swept();
select is((select job_id from redrive_queue('letters')), :parent::bigint, 'a parent keeps its id');
select is((select children from claim('q', 'w')), 2::bigint, 'it knows that it had children');
select is(pg_temp.results('p'), 'acked:1 acked:2', 'it has their results');
select is((select ack(job_id, token) from first_run), 'lost', 'the earlier token is rejected');
select is(pg_temp.settle('ack', 'p'), 'acked', 'the parent finishes');
select is_empty('table link', 'no link remains');
select is_empty(format('select * from get_result(%s)', :parent), 'it is not reported as dead');

-- A tree returns as a whole, whichever member is selected and wherever the others are.
create function pg_temp.dead_tree() returns void language sql as $$
  select pg_temp.reset();
  select pg_temp.put('p', 'q');
  select pg_temp.put('a', 'plain', 'p');
  select pg_temp.put('b', 'parts', 'a');
  select pg_temp.kill('p');
$$;
create function pg_temp.after(statement text) returns text language plpgsql as $$
begin
  perform pg_temp.dead_tree();
  execute statement;
  return pg_temp.states();
end
$$;
select is(pg_temp.after(statement), 'p:waiting a:waiting b:ready', statement)
from unnest(array[
  $$ select redrive_queue('letters') $$,
  $$ select redrive_queue('other') $$,
  $$ select redrive(queue => 'plain') $$,
  $$ select redrive(array[pg_temp.id('a')]) $$,
  $$ select change_jobs('redrive', '{"queue": "plain"}') $$,
  $$ select change_jobs('replay', '{"queue": "other"}') $$]) statement;
select pg_temp.dead_tree();
create temp table predicted as
  select job_id, outcome from change_jobs('replay', '{"queue": "other"}', dry_run => true);
select is((select count(*) from predicted), 3::bigint, 'a dry run includes the whole tree');
select results_eq($$ select job_id, outcome from change_jobs('replay', '{"queue": "other"}') $$,
  'table predicted', 'it predicts the replay');
select is(pg_temp.take('parts') || pg_temp.settle('ack', 'b') || pg_temp.take() || pg_temp.take('plain'),
  'backeda', 'the tree runs from its leaves');

select pg_temp.dead_tree();
select throws_ok($$ select redrive(array[pg_temp.letter('p')]) $$, 'JQ003', null,
  'redrive does not take the id of a dead letter');
select ack(job_id, token) from claim('letters', 'w');
select throws_ok($$ select redrive(array[pg_temp.id('a')]) $$, 'JQ003', null,
  'a dead child cannot return once the dead letter of its parent is acked');
select redrive_queue('other');
select results_eq($$ select payload, parent_id from jobs $$, $$ values (jsonb '"b"', null::bigint) $$,
  'a dead letter returns without its parent');

-- Members that cannot return yet stay, and join the tree later.
select pg_temp.dead_tree();
create temp table claimed as select job_id, token from claim('letters', 'w');
select is((select count(*) from redrive_queue('other')), 1::bigint, 'a claimed dead letter stays');
select release(job_id, token) from claimed;
select redrive_queue('letters');
select is(pg_temp.states(), 'p:waiting a:waiting b:ready', 'its replay waits for its children');
select is(cancel_tree(pg_temp.id('b')), 3::bigint, 'the tree has its root again');
select pg_temp.dead_tree();
select suspend(pg_temp.letter('b'));
select is((select count(*) from redrive_queue('letters')), 1::bigint, 'a suspended one stays too');

select pg_temp.reset();
select create_queue('left', keep_done => '0'), create_queue('right', keep_done => '0', dead_letter_queue => 'other');
select pg_temp.put('p', 'q'), pg_temp.put('p2', 'plain');
select pg_temp.put('a', 'left', 'p'), pg_temp.put('b', 'right', 'p2');
select pg_temp.put('below', 'plain', 'a');
select pg_temp.kill('p'), pg_temp.kill('p2'), drop_queue('left', true), drop_queue('right', true);
select is((select count(*) from redrive_queue('letters')), 1::bigint,
  'a dead child in a dropped queue does not stop a replay');
select is((select count(*) from redrive(array[pg_temp.id('p2')])), 1::bigint,
  'nor does the dead letter of such a child stop a redrive');

select alter_queue('letters', keep_done => '1 h');
select pg_temp.dead_tree();
select pg_temp.letter('p') as letter \gset
select cancel(:letter);
select is(restore_job(:letter), 'restored', 'a cancelled dead letter is restored');
select redrive_queue('letters');
select is(pg_temp.states(), 'p:waiting a:waiting b:ready', 'it still has its tree');
select alter_queue('letters', keep_done => '0');

-- A child that died before its run time keeps it.
select pg_temp.reset();
select pg_temp.put('p', 'q');
select enqueue(name, to_jsonb(name || coalesce(key, '')), parent_id => pg_temp.id('p'),
  delay => '1 day', group_key => key)
from string_to_table('plain parts', ' ') name, unnest('{null,1}'::text[]) key;
create temp table delayed as select job_id, run_at from jobs where parent_id is not null;
select pg_temp.kill('p');
select redrive_queue('letters');
select set_eq($$ select job_id, run_at from jobs where state = 'scheduled' $$, 'table delayed',
  'dead jobs and dead letters keep their delays');
select set_config('test.ahead', '25 h', true);
select is(pg_temp.take('plain') || ' ' || pg_temp.take('parts'), 'plain plain1 parts parts1',
  'they run when the delay has passed');

-- A dead letter that dies keeps the tree too.
select pg_temp.dead_tree();
select create_queue('graveyard', keep_done => '0');
select alter_queue('letters', dead_letter_queue => 'graveyard');
select dead_letter(job_id, token) from claim('letters', 'w');
select pg_temp.swept();
select redrive_queue('graveyard');
select alter_queue('letters', reset => '{dead_letter_queue}');
select is((select dead_letter(job_id, token) from claim('letters', 'w')), 'dead',
  'a replayed dead letter can be claimed');
select redrive(queue => 'letters');
select redrive_queue('letters');
select is(pg_temp.states(), 'p:waiting a:waiting b:ready', 'the tree survives nested dead letters');

-- An export has the links.
select pg_temp.dead_tree();
create temp table exported as select array(select * from export_jobs()) as lines;
select pg_temp.reset();
select import_jobs(lines) from exported;
select pg_temp.swept();
select redrive_queue('letters');
select is(pg_temp.states(), 'p:waiting a:waiting b:ready', 'the tree survives an import');
select pg_temp.reset();

select pg_temp.dead_tree();
create temp table elsewhere as select array(
  select replace(e, '"token": 0', '"token": ' || (5::bigint << 32)) from export_jobs() e) as lines;
select pg_temp.reset();
select import_jobs(lines) from elsewhere;
select redrive_queue('letters');
select is(max(token), 0::bigint, 'a replay does not take the epoch of another installation')
from jobs;
select pg_temp.reset();

-- Dependents.
select pg_temp.put('a', 'q');
select enqueue('plain', '"held"', depends_on => array[pg_temp.id('a')], on_dead => 'hold');
select pg_temp.kill('a');
select is(pg_temp.take('plain'), '', 'the dependent of a dead letter is held');
select redrive_queue('letters');
select is(pg_temp.states(), 'a:ready held:waiting', 'it waits for the replay');
select is(pg_temp.take() || pg_temp.settle('ack', 'a') || pg_temp.take('plain'), 'aackedheld',
  'and runs after it');
select pg_temp.reset();
select pg_temp.put('a', 'plain');
select enqueue('q', '"b"', depends_on => array[pg_temp.id('a')]);
select pg_temp.kill('b');
select redrive_queue('letters');
select is(pg_temp.states(), 'a:ready b:waiting', 'a replay waits for its own dependencies');
select pg_temp.kill('b');
select is((select count(*) from pop('letters')), 1::bigint, 'its dead letter does not');
select is_empty('table link', 'the links end with the dead letter');
select pg_temp.reset();

-- A replay goes to the end of its group.
select pg_temp.put_group('a b', 'g');
select pg_temp.take(), pg_temp.settle('dead_letter', 'a');
select redrive_queue('letters');
select is(pg_temp.take() || pg_temp.settle('ack', 'b') || pg_temp.take(), 'backeda',
  'the next job of the group runs first');
select pg_temp.reset();

select pg_temp.put_group('a b', 'g');
select pg_temp.kill('a'), pg_temp.kill('b');
select retry(job_id, token, delay => '0') from claim('letters', 'w');
select redrive_queue('letters');
select is(pg_temp.take(), 'a', 'a retried dead letter keeps the order of its group');
select pg_temp.settle('dead_letter', 'a');
select is((select count(*) from change_jobs('replay', '{"group_key": "g"}')), 1::bigint,
  'group_key selects by the group of the job');
select pg_temp.reset();

-- Filters.
select create_queue(name, keep_done => '0', dead_letter_queue => 'letters') from string_to_table('gone small', ' ') name;
select pg_temp.put('a', 'q'), pg_temp.put('b', 'q'), pg_temp.put('c', 'gone'), pg_temp.put('d', 'small');
select pg_temp.kill(p) from string_to_table('a b c d', ' ') p;
select drop_queue('gone', true), alter_queue('small', max_payload => 2);
select pg_temp.put('ordinary', 'letters');
select enqueue('letters', '{"schema": "pgq_sql.dead-letter.v1", "queue": "q", "payload": "e",
  "restore_data": {"max_attempts": 0}}');
create function pg_temp.replay(filter jsonb) returns text language sql as $$
  select string_agg(outcome, ', ') from change_jobs('replay', filter)
$$;
select is(pg_temp.replay('{"queue": "letters", "error_has": "of b"}'), 'replayed',
  'a filter selects one dead letter');
select is(pg_temp.take(), 'b', 'its job runs');
select is(pg_temp.replay('{"payload_has": "ordinary"}'), null, 'other jobs are never selected');
select is(pg_temp.replay('{"queue": "letters"}'), 'replayed, queue dropped, too large, invalid',
  'dead letters that cannot return do not stop the others');
select is((select count(*) from jobs where queue = 'letters'), 4::bigint, 'they stay');
select pg_temp.reset();

-- Anyone can enqueue a job that looks like a dead letter.
create function pg_temp.forged(data jsonb) returns text language sql as $$
  select purge_queue('letters');
  select enqueue('letters', jsonb_build_object(
    'schema', 'pgq_sql.dead-letter.v1', 'queue', 'q', 'payload', 1, 'restore_data', data));
  select left(pg_temp.error_of('select redrive_queue(''letters'')'), 5);
$$;
select is(pg_temp.forged(data), '22023', 'invalid restore_data is rejected: ' || data::text)
from unnest(array['[]', '{"priority": 40000}', '{"retry_delay": "soon"}', '{"on_dead": "x"}',
  '{"keep_done": "-1 h"}']::jsonb[]) data;

select * from finish();
rollback;
