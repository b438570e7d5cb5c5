-- dedup_for: throttling holds a key for a window; debouncing delays a job until calls stop.
begin;
set local search_path = pgq_sql, tap, public;
select plan(99);

-- The clock is frozen. at() sets it to an offset from noon.
create or replace function pgq_sql._now() returns timestamptz language sql volatile
return timestamptz '2030-01-01 12:00:00+00' + current_setting('test.at')::interval;
create function pg_temp.at(moment interval) returns text language sql as
  $$ select set_config('test.at', moment::text, true) $$;
create function pg_temp.seconds(moment timestamptz) returns numeric language sql as
  $$ select round(extract(epoch from moment - timestamptz '2030-01-01 12:00:00+00'), 1) $$;
select pg_temp.at('0');
select create_queue('q', keep_done => '0', max_attempts => 2), create_queue('other', keep_done => '0');

-- Enqueues a job with a key and returns "job_id outcome".
create function pg_temp.put(
  payload jsonb, mode text default null, stays interval default null, most interval default null,
  key text default 'k', priority integer default 0
) returns text language sql as $$
  select concat_ws(' ', job_id, outcome)
  from pgq_sql.enqueue('q', payload, priority, dedup_key => key, dedup_mode => mode,
    dedup_for => stays, dedup_max_wait => most)
$$;
create function pg_temp.restart() returns void language sql as $$
  delete from pgq_sql.job; delete from pgq_sql.dead_job; delete from pgq_sql.dedup;
  select pg_temp.at('0');
  alter sequence pgq_sql.job_id_seq restart;
$$;
-- Lists each job's id, payload, state and run time in seconds after noon.
create function pg_temp.jobs() returns text language sql as $$
  select string_agg(concat_ws(' ', j.job_id, j.payload, j.state, pg_temp.seconds(j.run_at)), ', '
    order by j.job_id)
  from pgq_sql.jobs j where j.queue = 'q'
$$;

-- Throttling: the first job of a window wins.
select is(pg_temp.put('1', null, '10 s'), '1 inserted', 'the first call opens a window');
select is(pg_temp.put('2', null, '10 s'), '1 existing', 'the second call is a duplicate');
select results_eq(
  $$ select queue collate "default", dedup_key collate "default", job_id, pg_temp.seconds(until)
     from dedup_keys $$,
  $$ values ('q', 'k', 1::bigint, 10.0) $$, 'dedup_keys shows the window''s end');
select pop('q');
select pg_temp.at('9.999999 s');
select is(pg_temp.put('3', 'ignore', '10 s'), '1 existing', 'the window outlives its job');
select is(pg_temp.put('3'), '1 existing', 'the window applies to calls without dedup_for');
select is(pg_temp.put('3', 'replace'), '1 existing', 'the window applies to replace');
select is((select count(*) from jobs), 0::bigint, 'nothing was enqueued');
select pg_temp.at('10 s');
select is((select count(*) from dedup_keys), 0::bigint, 'the key is free when the window ends');
select is(pg_temp.put('4', null, '5 s'), '2 inserted', 'the next window opens');
select pg_temp.at('14 s');
select is(pg_temp.put('5', null, '1 h'), '2 existing', 'the new window rejects duplicates');
select pg_temp.at('15 s');
select is(pg_temp.put('6', null, '1 h'), '3 inserted',
  'a window ends even if its job has not started');
select is(pg_temp.jobs(), '2 4 ready 10.0, 3 6 ready 15.0', 'the earlier job is unchanged');
select is(cancel(2), 'cancelled', 'the earlier job is cancelled');
select is(pg_temp.put('7'), '3 existing', 'that does not free the later job''s key');

select pg_temp.restart();
select pg_temp.put('1');
select is(pg_temp.put('2', null, '10 s'), '1 existing', 'a job without a window holds the key');
select pg_temp.at('1 h');
select is(pg_temp.put('2', null, '10 s'), '1 existing', 'it holds the key while it is live');
select pop('q');
select is(pg_temp.put('2', null, '10 s'), '2 inserted', 'the key is free once the job ends');
select pg_temp.at('2 h');
select pop('q');
select is((select count(*) from dedup), 0::bigint,
  'a job that outlives its window deletes the key');

-- How the end of a job affects its open window.
create function pg_temp.after(way text) returns text language plpgsql as $$
declare
  call text;
begin
  perform pg_temp.restart();
  perform pg_temp.put('1', null, '1 h');
  perform pgq_sql.claim('q', 'w');
  foreach call in array string_to_array(way, '; ') loop
    execute 'select ' || call;
  end loop;
  return pg_temp.put('2', null, '1 h');
end
$$;
select is(pg_temp.after(way), expected, way || ': ' || expected)
from (values
  ('ack(1, 1)', '1 existing'),
  ('ack_many(''{1}'', ''{1}'')', '1 existing'),
  ('retry(1, 1)', '1 existing'),
  ('release(1, 1)', '1 existing'),
  ('dead_letter(1, 1)', '1 existing'),
  ('dead_letter(1, 1); redrive(''{1}'')', '1 existing'),
  ('dead_letter(1, 1); discard_dead(''{1}'')', '1 existing'),
  ('cancel(1)', '2 inserted'),
  ('release(1, 1); purge_queue(''q'')', '2 inserted'),
  ('release(1, 1); pop(''q'')', '1 existing'),
  ('drop_queue(''q'', true); create_queue(''q'', keep_done => ''0'')', '2 inserted')
) v (way, expected);
select pg_temp.after('dead_letter(1, 1); redrive(''{1}'')');
select is(dedup_key, null, 'a redriven job has no key') from get_job(1);
select pop('q');
select is(pg_temp.put('3'), '1 existing', 'the window survives the redriven job');

-- replace: the latest payload wins until the job is claimed.
select pg_temp.restart();
select pg_temp.put('1', 'replace', '10 s');
select pg_temp.at('4 s');
select is(pg_temp.put('2', 'replace', '10 s'), '1 replaced', 'replace within a window');
select is(pg_temp.jobs(), '1 2 ready 0.0', 'replace keeps the run time');
select is((select pg_temp.seconds(until) from dedup_keys), 10.0, 'replace keeps the window''s end');
select claim('q', 'w');
select is(pg_temp.put('3', 'replace', '10 s'), '1 existing', 'a running job is not replaced');
select ack(1, 1);
select is(pg_temp.put('3', 'replace', '10 s'), '1 existing', 'a done job is not replaced');
select pg_temp.at('10 s');
select is(pg_temp.put('4', 'replace', '10 s'), '2 inserted', 'the next window opens');
select purge_queue('q');
select pg_temp.put('5');
select pg_temp.at('12 s');
select is(pg_temp.put('6', 'replace', '10 s'), '3 replaced', 'replace of a job without a window');
select is((select pg_temp.seconds(until) from dedup_keys), 22.0, 'the replacement opens a window');

-- Rollbacks and empty windows.
select pg_temp.restart();
savepoint s;
select pg_temp.put('1', null, '1 h');
rollback to s;
select is(pg_temp.put('2', null, '10 s'), '2 inserted', 'a rollback frees the key');
select pg_temp.at('10 s');
savepoint s;
select pg_temp.put('3', null, '1 h');
rollback to s;
select is((select job_id || ' ' || pg_temp.seconds(until) from dedup), '2 10.0',
  'a rollback restores the previous holder');
select is(pg_temp.put('4', null, '0'), '4 inserted', 'a zero window is accepted');
select is(pg_temp.put('5', null, '0'), '5 inserted', 'a zero window rejects nothing');

-- Debouncing: the last payload runs after a quiet period.
select pg_temp.restart();
select is(pg_temp.put('1', 'debounce', '10 s'), '1 inserted', 'debounce: the first call');
select is(pg_temp.jobs(), '1 1 scheduled 10.0', 'the job is delayed by dedup_for');
select pg_temp.at('9 s');
select is(pg_temp.put('2', 'debounce', '10 s'), '1 replaced', 'a second call replaces the job');
select is(pg_temp.jobs(), '1 2 scheduled 19.0', 'the call postpones the job and sets its payload');
select is(pg_temp.put('3'), '1 existing', 'ignore finds the debounced job');
select pg_temp.at('19 s');
select is((select payload from claim('q', 'w')), '2', 'the job runs after the quiet period');
select is(pg_temp.put('4', 'debounce', '10 s'), '2 inserted', 'a call while it runs is not lost');
select is(pg_temp.jobs(), '1 2 running 19.0, 2 4 waiting 29.0', 'the successor is delayed');
select retry(1, 1, delay => '1 h');
select is(pg_temp.put('5', 'debounce', '10 s'), '2 replaced', 'the successor holds the key');

select pg_temp.restart();
select pg_temp.put('1', 'debounce', '10 s', '25 s');
select pg_temp.at('9 s');
select pg_temp.put('2', 'debounce', '10 s', '25 s');
select is(pg_temp.jobs(), '1 2 scheduled 19.0', 'before dedup_max_wait, calls postpone the job');
select pg_temp.at('18 s');
select pg_temp.put('3', 'debounce', '10 s', '25 s');
select is(pg_temp.jobs(), '1 3 scheduled 25.0', 'dedup_max_wait caps the delay');
select is((select pg_temp.seconds(enqueued_at) from get_job(1)), 0.0,
  'enqueued_at is the time of the first call');
select pg_temp.at('26 s');
select enqueue('q', '"other"');
select is(pg_temp.put('4', 'debounce', '10 s', '25 s'), '1 replaced', 'an overdue job is replaced');
select is(pg_temp.jobs(), '1 4 ready 25.0, 2 "other" ready 26.0', 'it keeps its position');
select is(pg_temp.put('5', 'debounce', '10 s', '25 s', priority => 3), '1 replaced',
  'the job gets another priority');
select is(pg_temp.jobs(), '1 5 ready 26.0, 2 "other" ready 26.0', 'it is due now');
select claim('q', 'w');
select retry(1, 1, delay => '1 min');
select is(pg_temp.put('6', 'debounce', '10 s', '25 s'), '1 replaced', 'a retrying job is replaced');
select is(pg_temp.jobs(), '1 6 scheduled 36.0, 2 "other" ready 26.0',
  'its dedup_max_wait restarts');
select suspend(1);
select pg_temp.at('30 s');
select pg_temp.put('7', 'debounce', '10 s');
select is(pg_temp.jobs(), '1 7 suspended 40.0, 2 "other" ready 26.0',
  'a suspended job stays suspended');
select resume(1);
select is(pg_temp.put('8', 'debounce', '10 s', '1 s'), '1 replaced',
  'a call shortens dedup_max_wait');
select is(pg_temp.jobs(), '1 8 ready 30.0, 2 "other" ready 26.0',
  'the shorter limit applies immediately');

-- enqueue_many and publish.
select pg_temp.restart();
select results_eq(
  $$ select job_id, outcome from enqueue_many('q', array['1', '2', '3', '4']::jsonb[],
       dedup_keys => array['b', 'a', 'b', null], dedup_for => '10 s') $$,
  $$ values (1::bigint, 'inserted'), (2, 'inserted'), (1, 'existing'), (3, 'inserted') $$,
  'enqueue_many with a window');
select pop('q', 9);
select pg_temp.at('9 s');
select is((select string_agg(outcome, ' ') from enqueue_many('q', array['1', '2']::jsonb[],
    dedup_keys => array['a', 'c'], dedup_for => '10 s')), 'existing inserted',
  'a batch''s window outlives its jobs');
select pg_temp.at('10 s');
select is((select string_agg(outcome, ' ') from enqueue_many('q', array['1', '2', '3']::jsonb[],
    dedup_keys => array['a', 'c', 'a'], dedup_for => '10 s')), 'inserted existing existing',
  'a batch''s window ends after dedup_for');
select pg_temp.restart();
select is((select string_agg(outcome, ' ') from enqueue_many('q', array['1', '2', '3']::jsonb[],
    dedup_keys => array['a', 'a', null], dedup_mode => 'debounce', dedup_for => '10 s')),
  'inserted replaced inserted', 'enqueue_many debounces');
select is(pg_temp.jobs(), '1 2 scheduled 10.0, 2 3 ready 0.0',
  'items without a key are not delayed');

select pg_temp.restart();
select subscribe('a', 'q'), subscribe('#', 'other');
select publish('a', '1', dedup_key => 'k', dedup_for => '10 s');
select pop('q'), pop('other');
select publish('a', '2', dedup_key => 'k', dedup_for => '10 s');
select is((select count(*) from jobs), 0::bigint, 'publish throttles');
select publish('a', to_jsonb(n), dedup_key => 'd', dedup_mode => 'debounce', dedup_for => '10 s',
  dedup_max_wait => '5 s') from generate_series(1, 2) n;
select results_eq(
  $$ select payload, pg_temp.seconds(run_at) from jobs $$, $$ values (jsonb '2', 5.0), ('2', 5.0) $$,
  'publish debounces');

select pg_temp.restart();
select is((select string_agg(outcome, ' ') from generate_series(1, 2) n,
    enqueue('q', to_jsonb(n), dedup_key => 'k' collate "POSIX", dedup_for => '1 s')),
  'inserted existing', 'a key may have a collation of its own');

-- Invalid arguments.
select throws_ok(format('select %s, %s)', call, argument), '22023', null,
  format('%s, %s', call, argument))
from unnest(array['enqueue(''q''', 'publish(''a''',
  'enqueue_many(''q'', array[''1'']::jsonb[]']) call,
  unnest(array[
    'dedup_for => ''1 s''',
    'dedup_max_wait => ''1 s''',
    'dedup_key => ''k'', dedup_for => ''-1 s''',
    'dedup_key => ''k'', dedup_mode => ''debounce''',
    'dedup_key => ''k'', dedup_mode => ''debounce'', dedup_for => ''1 s'', dedup_max_wait => ''-1 s''',
    'dedup_key => ''k'', dedup_mode => ''debounce'', dedup_for => ''1 s'', delay => ''1 s''',
    'dedup_key => ''k'', dedup_mode => ''debounce'', dedup_for => ''1 s'', run_at => now()',
    'dedup_key => ''k'', dedup_for => ''1 s'', dedup_max_wait => ''1 s'''
  ]) argument
where call !~ 'many' or argument !~ 'dedup_key';
select throws_ok(
  $$ select enqueue_many('q', array['1', '2']::jsonb[], delays => array[null, '1 s']::interval[],
       dedup_keys => array['a', 'b'], dedup_mode => 'debounce', dedup_for => '1 s') $$,
  '22023', 'delay and run_at are not allowed with dedup_mode "debounce"',
  'a debounced batch rejects delays');

-- Sweeps delete ended windows.
select pg_temp.restart();
select enqueue_many('q', array_fill('1'::jsonb, array[5]),
  dedup_keys => array(select n::text from generate_series(1, 5) n), dedup_for => '10 s');
select pg_temp.put('1', null, '10 min'), pg_temp.put('1', key => 'plain');
select pop('q', 9);
select is((select count(*) from dedup), 6::bigint, 'windows outlive their jobs');
select sweep();
select is((select count(*) from dedup), 6::bigint, 'sweep keeps open windows');
select pg_temp.at('1 min');
select id as queue from queue where name = 'q' and current \gset
select is((_sweep_queue(:queue, 2)).purged, 2::bigint, 'a sweep deletes at most n ended windows');
select is((_sweep_queue(:queue, 2)).purged, 2::bigint, 'the second sweep continues');
select is((_sweep_queue(:queue, 2)).purged, 1::bigint, 'the third deletes the rest');
select is((select string_agg(key, ' ') from dedup), 'k', 'the open window remains');
select pg_temp.at('1 h');
select is((select count from sweep() where task = 'purged'), 1::bigint,
  'it is deleted after it ends');
select is((select count(*) from dedup), 0::bigint, 'nothing is left');

select * from finish();
rollback;
