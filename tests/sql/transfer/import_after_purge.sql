-- An import into the queue from which its export was taken.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(16);

create temp table exported (line text, number serial);
create function pg_temp.export() returns void language sql as $$
  delete from exported;
  insert into exported select export_jobs('{q}');
$$;
create function pg_temp.import() returns jsonb language sql as $$
  select jsonb_object_agg(item, count) from import_jobs(array(select line from exported order by number))
$$;
create function pg_temp.put(name text, dedup_for interval default null) returns bigint
language sql as $$
  select job_id from enqueue('q', to_jsonb(name), dedup_key => name, dedup_for => put.dedup_for,
    options => jsonb_build_object('external_id', name))
$$;
create function pg_temp.reset() returns void language sql as $$
  select drop_queue('q', force => true), create_queue('q', keep_done => '1 day');
  select discard_dead(array(select job_id from dead_jobs)), array(select discard_done(job_id) from done_jobs);
$$;

select create_queue('q', keep_done => '1 day');
select pg_temp.put(name, '1 day') from unnest('{done,dead,running,ends}'::text[]) name;
select pg_temp.take(), pg_temp.settle('ack', 'done'), pg_temp.settle('dead_letter', 'dead');
select pg_temp.put('starts'), pg_temp.put('purged'), pg_temp.export();
select pg_temp.settle('ack', 'ends'), pg_temp.take('q', 1), purge_queue('q');
select is(pg_temp.import(), '{"queue": 1, "job": 1, "dedup_key": 1, "external_id": 1,
  "existing_queue": 1, "existing_job": 5, "released_job": 0}', 'the counts show the skipped jobs');
select is(pg_temp.states(),
  'done:done dead:dead running:running ends:done starts:running purged:ready',
  'only the purged job comes back');
select is(pg_temp.put('purged'), pg_temp.id('purged'), 'it has its external id');
select is(pg_temp.import() -> 'existing_job', '6', 'a second import skips every job');

-- The keys and ids of ended jobs have been used again.
select pg_temp.reset();
select pg_temp.put('reused', '1 day'), pop('q'), enqueue('q', '"purged"'), pg_temp.export();
select discard_done(pg_temp.id('reused')), release_dedup_key('q', 'reused'), purge_queue('q');
create temp table holder as select pg_temp.put('reused', '2 days') as id;
select lives_ok('select pg_temp.import()', 'an ended job does not need its key and id');
select is(job_id, (table holder), 'the holder keeps the key') from enqueue('q', dedup_key => 'reused');
select is(job_id, (table holder), 'and the id') from get_job_by_external_id('q', 'reused');

-- Jobs that have ended without a row.
select pg_temp.reset(), create_queue('letters');
select alter_queue('q', keep_done => '0', dead_letter_queue => 'letters');
select pg_temp.put('acked', '1 day'), pg_temp.put('failed'), pg_temp.export();
select pg_temp.take(), pg_temp.settle('ack', 'acked'), pg_temp.settle('dead_letter', 'failed');
select is(pg_temp.import() -> 'existing_job', '1', 'only a dead letter identifies such a job');
select purge_queue('letters');

-- The window of a redriven job survives a purge.
select pg_temp.reset();
select pg_temp.put('redriven', '1 day'), pg_temp.export();
select dead_letter_job(pg_temp.id('redriven'));
select redrive(queue => 'q');
select purge_queue('q');
select is(count(*), 1::bigint, 'the window is open') from dedup_keys where queue = 'q';
select pg_temp.import();
select is(pg_temp.states(), 'redriven:ready', 'the purged job comes back');
select is(job_id, pg_temp.id('redriven'), 'it holds the key') from enqueue('q', dedup_key => 'redriven');

select pg_temp.reset();
select dead_letter_job(pg_temp.put('discarded', '1 day')), pg_temp.export();
select discard_dead(queue => 'q'), pg_temp.import();
select is(pg_temp.states(), 'discarded:dead', 'a discarded job comes back although its window is open');

-- Trees.
select pg_temp.reset();
select enqueue_tree('{"queue": "q", "payload": "root", "children": [{"payload": "leaf"}]}');
select dead_letter_job(pg_temp.id('root'));
select enqueue_tree('{"queue": "q", "payload": "parent", "children": [
  {"payload": "child", "options": {"external_id": "child"}}]}');
select pg_temp.take(), pg_temp.export(), purge_queue('q'), pg_temp.import();
select is(pg_temp.states(), 'root:dead leaf:dead child:running parent:waiting child:ready',
  'a tree is skipped or imported as a whole');
select is(state, 'running', 'the stored job keeps its id') from get_job_by_external_id('q', 'child');

-- The jobs of a batch have the same enqueued_at, and another database numbers them anew.
select pg_temp.reset();
select enqueue_many('q', '{1,2}'), pop('q'), pg_temp.export();
update exported
set line = jsonb_set(line::jsonb, '{id}', to_jsonb((line::jsonb ->> 'id')::bigint - 1))
where line::jsonb ->> 'type' = 'job';
update exported set line = line::jsonb || '{"id": 1}' where line::jsonb ->> 'type' = 'done_job';
select is(pg_temp.import() -> 'job', '1', 'a job is not mistaken for another one of its batch');

select pg_temp.reset();
select dead_letter_job(job_id) from enqueue('q', '"typo"');
select pg_temp.export();
update exported set line = replace(line, '"typo"', '"edited"');
select pg_temp.import();
select is(pg_temp.states(), 'typo:dead edited:dead', 'an edited job is imported');

select * from finish();
rollback;
