-- dedup_for: a key is held for a time (throttle), or its job waits until it has been quiet
-- (debounce).
begin;
set local search_path = pgq_sql, tap, public;
select plan(99);

-- The clock stands still until at() sets it, to so long after noon.
create or replace function pgq_sql._now() returns timestamptz language sql volatile
return timestamptz '2030-01-01 12:00:00+00' + current_setting('test.at')::interval;
create function pg_temp.at(moment interval) returns text language sql as
  $$ select set_config('test.at', moment::text, true) $$;
create function pg_temp.seconds(moment timestamptz) returns numeric language sql as
  $$ select round(extract(epoch from moment - timestamptz '2030-01-01 12:00:00+00'), 1) $$;
select pg_temp.at('0');
select create_queue('q', max_attempts => 2), create_queue('other');

-- Enqueues with the key, and answers (job_id, outcome) in words.
create function pg_temp.say(
  payload jsonb, mode text default null, stays interval default null, most interval default null,
  key text default 'k', priority integer default 0
) returns text language sql as $$
  select concat_ws(' ', job_id, outcome)
  from pgq_sql.enqueue('q', payload, priority, dedup_key => key, dedup_mode => mode,
    dedup_for => stays, dedup_max_wait => most)
$$;
create function pg_temp.anew() returns void language sql as $$
  delete from pgq_sql.job; delete from pgq_sql.dead_job; delete from pgq_sql.dedup;
  select pg_temp.at('0');
  alter sequence pgq_sql.job_id_seq restart;
$$;
-- The jobs in short: id, payload, state, second of the run time.
create function pg_temp.jobs() returns text language sql as $$
  select string_agg(concat_ws(' ', j.job_id, j.payload, j.state, pg_temp.seconds(j.run_at)), ', '
    order by j.job_id)
  from pgq_sql.jobs j where j.queue = 'q'
$$;

-- Throttle: the first one of a window counts.
select is(pg_temp.say('1', null, '10 s'), '1 inserted', 'a window begins');
select is(pg_temp.say('2', null, '10 s'), '1 existing', 'the next one is not wanted');
select results_eq(
  $$ select queue collate "default", dedup_key collate "default", job_id, pg_temp.seconds(until)
     from dedup_keys $$,
  $$ values ('q', 'k', 1::bigint, 10.0) $$, 'dedup_keys says until when');
select pop('q');
select pg_temp.at('9.999999 s');
select is(pg_temp.say('3', 'ignore', '10 s'), '1 existing', 'it counts until the last moment, also when it is done');
select is(pg_temp.say('3'), '1 existing', 'also for who gives no window');
select is(pg_temp.say('3', 'replace'), '1 existing', 'or would replace it');
select is((select count(*) from jobs), 0::bigint, 'nothing was enqueued');
select pg_temp.at('10 s');
select is((select count(*) from dedup_keys), 0::bigint, 'then the key is free');
select is(pg_temp.say('4', null, '5 s'), '2 inserted', 'and the next window begins');
select pg_temp.at('14 s');
select is(pg_temp.say('5', null, '1 h'), '2 existing', 'which has a length of its own');
select pg_temp.at('15 s');
select is(pg_temp.say('6', null, '1 h'), '3 inserted',
  'a window ends though its job has not begun yet');
select is(pg_temp.jobs(), '2 4 ready 10.0, 3 6 ready 15.0', 'which is left alone');
select is(cancel(2), 'cancelled', 'its end');
select is(pg_temp.say('7'), '3 existing', 'does not free the key of the next one');

select pg_temp.anew();
select pg_temp.say('1');
select is(pg_temp.say('2', null, '10 s'), '1 existing', 'a job without a window holds the key');
select pg_temp.at('1 h');
select is(pg_temp.say('2', null, '10 s'), '1 existing', 'as long as it lives');
select pop('q');
select is(pg_temp.say('2', null, '10 s'), '2 inserted', 'and no longer');
select pg_temp.at('2 h');
select pop('q');
select is((select count(*) from dedup), 0::bigint,
  'a job that ends after its window takes the key along');

-- What becomes of the job within the window.
create function pg_temp.after(way text) returns text language plpgsql as $$
declare
  call text;
begin
  perform pg_temp.anew();
  perform pg_temp.say('1', null, '1 h');
  perform pgq_sql.claim('q', 'w');
  foreach call in array string_to_array(way, '; ') loop
    execute 'select ' || call;
  end loop;
  return pg_temp.say('2', null, '1 h');
end
$$;
select is(pg_temp.after(way), answer, way || ': ' || answer)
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
  ('drop_queue(''q'', true); create_queue(''q'')', '2 inserted')
) v (way, answer);
select pg_temp.after('dead_letter(1, 1); redrive(''{1}'')');
select is((select dedup_key from get_job(1)), null, 'a redriven job has no key');
select pop('q');
select is(pg_temp.say('3'), '1 existing', 'so its second end changes nothing');

-- Replace: the latest counts, until the job begins.
select pg_temp.anew();
select pg_temp.say('1', 'replace', '10 s');
select pg_temp.at('4 s');
select is(pg_temp.say('2', 'replace', '10 s'), '1 replaced', 'replace within a window');
select is(pg_temp.jobs(), '1 2 ready 0.0', 'keeps the place');
select is((select pg_temp.seconds(until) from dedup_keys), 10.0, 'and the end of the window');
select claim('q', 'w');
select is(pg_temp.say('3', 'replace', '10 s'), '1 existing', 'but nothing that runs');
select ack(1, 1);
select is(pg_temp.say('3', 'replace', '10 s'), '1 existing', 'nor what is done');
select pg_temp.at('10 s');
select is(pg_temp.say('4', 'replace', '10 s'), '2 inserted', 'the next window');
select purge_queue('q');
select pg_temp.say('5');
select pg_temp.at('12 s');
select is(pg_temp.say('6', 'replace', '10 s'), '3 replaced', 'replace of a job without a window');
select is((select pg_temp.seconds(until) from dedup_keys), 22.0, 'begins one');

-- A rollback burns no key.
select pg_temp.anew();
savepoint s;
select pg_temp.say('1', null, '1 h');
rollback to s;
select is(pg_temp.say('2', null, '10 s'), '2 inserted', 'what was rolled back holds no key');
select pg_temp.at('10 s');
savepoint s;
select pg_temp.say('3', null, '1 h');
rollback to s;
select is((select job_id || ' ' || pg_temp.seconds(until) from dedup), '2 10.0',
  'nor does it take one over');
select is(pg_temp.say('4', null, '0'), '4 inserted', 'a window of no length');
select is(pg_temp.say('5', null, '0'), '5 inserted', 'keeps nobody out');

-- Debounce: the last one counts, once it has been quiet.
select pg_temp.anew();
select is(pg_temp.say('1', 'debounce', '10 s'), '1 inserted', 'debounce: the first call');
select is(pg_temp.jobs(), '1 1 scheduled 10.0', 'waits');
select pg_temp.at('9 s');
select is(pg_temp.say('2', 'debounce', '10 s'), '1 replaced', 'each call');
select is(pg_temp.jobs(), '1 2 scheduled 19.0', 'puts it off, and the last payload counts');
select is(pg_temp.say('3'), '1 existing', 'who would keep the first one finds it');
select pg_temp.at('19 s');
select is((select payload from claim('q', 'w')), '2', 'it runs when it has been quiet');
select is(pg_temp.say('4', 'debounce', '10 s'), '2 inserted', 'a call while it runs is not lost');
select is(pg_temp.jobs(), '1 2 running 19.0, 2 4 scheduled 29.0', 'but waits its turn');
select retry(1, 1, delay => '1 h');
select is(pg_temp.say('5', 'debounce', '10 s'), '2 replaced', 'and has the key');

select pg_temp.anew();
select pg_temp.say('1', 'debounce', '10 s', '25 s');
select pg_temp.at('9 s');
select pg_temp.say('2', 'debounce', '10 s', '25 s');
select is(pg_temp.jobs(), '1 2 scheduled 19.0', 'dedup_max_wait: before the end of patience');
select pg_temp.at('18 s');
select pg_temp.say('3', 'debounce', '10 s', '25 s');
select is(pg_temp.jobs(), '1 3 scheduled 25.0', 'no longer than so long after the first call');
select is((select pg_temp.seconds(enqueued_at) from get_job(1)), 0.0,
  'which is when it was enqueued');
select pg_temp.at('26 s');
select enqueue('q', '"other"');
select is(pg_temp.say('4', 'debounce', '10 s', '25 s'), '1 replaced', 'what is overdue');
select is(pg_temp.jobs(), '1 4 ready 25.0, 2 "other" ready 26.0', 'keeps its place');
select is(pg_temp.say('5', 'debounce', '10 s', '25 s', priority => 3), '1 replaced',
  'with another priority');
select is(pg_temp.jobs(), '1 5 ready 26.0, 2 "other" ready 26.0', 'it is due now');
select claim('q', 'w');
select retry(1, 1, delay => '1 min');
select is(pg_temp.say('6', 'debounce', '10 s', '25 s'), '1 replaced', 'one that has failed');
select is(pg_temp.jobs(), '1 6 scheduled 36.0, 2 "other" ready 26.0', 'begins anew');
select suspend(1);
select pg_temp.at('30 s');
select pg_temp.say('7', 'debounce', '10 s');
select is(pg_temp.jobs(), '1 7 suspended 40.0, 2 "other" ready 26.0', 'a suspended one stays so');
select resume(1);
select is(pg_temp.say('8', 'debounce', '10 s', '1 s'), '1 replaced', 'a shorter patience');
select is(pg_temp.jobs(), '1 8 ready 30.0, 2 "other" ready 26.0', 'holds at once');

-- Many at once, and by topic.
select pg_temp.anew();
select results_eq(
  $$ select job_id, outcome from enqueue_many('q', array['1', '2', '3', '4']::jsonb[],
       dedup_keys => array['b', 'a', 'b', null], dedup_for => '10 s') $$,
  $$ values (1::bigint, 'inserted'), (2, 'inserted'), (1, 'existing'), (3, 'inserted') $$,
  'enqueue_many with a window');
select pop('q', 9);
select pg_temp.at('9 s');
select is((select string_agg(outcome, ' ') from enqueue_many('q', array['1', '2']::jsonb[],
    dedup_keys => array['a', 'c'], dedup_for => '10 s')), 'existing inserted', 'which lasts');
select pg_temp.at('10 s');
select is((select string_agg(outcome, ' ') from enqueue_many('q', array['1', '2', '3']::jsonb[],
    dedup_keys => array['a', 'c', 'a'], dedup_for => '10 s')), 'inserted existing existing',
  'as long as for one');
select pg_temp.anew();
select is((select string_agg(outcome, ' ') from enqueue_many('q', array['1', '2', '3']::jsonb[],
    dedup_keys => array['a', 'a', null], dedup_mode => 'debounce', dedup_for => '10 s')),
  'inserted replaced inserted', 'enqueue_many debounces');
select is(pg_temp.jobs(), '1 2 scheduled 10.0, 2 3 ready 0.0', 'only what has a key');

select pg_temp.anew();
select subscribe('a', 'q'), subscribe('#', 'other');
select publish('a', '1', dedup_key => 'k', dedup_for => '10 s');
select pop('q'), pop('other');
select publish('a', '2', dedup_key => 'k', dedup_for => '10 s');
select is((select count(*) from jobs), 0::bigint, 'publish throttles');
select publish('a', to_jsonb(n), dedup_key => 'd', dedup_mode => 'debounce', dedup_for => '10 s',
  dedup_max_wait => '5 s') from generate_series(1, 2) n;
select results_eq(
  $$ select payload, pg_temp.seconds(run_at) from jobs $$, $$ values (jsonb '2', 5.0), ('2', 5.0) $$,
  'and debounces');

select pg_temp.anew();
select is((select string_agg(outcome, ' ') from generate_series(1, 2) n,
    enqueue('q', to_jsonb(n), dedup_key => 'k' collate "POSIX", dedup_for => '1 s')),
  'inserted existing', 'a key may have a collation of its own');

-- What is refused.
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
  '22023', 'delay and run_at are not allowed with dedup_mode "debounce"', 'a delay in a batch that debounces');

-- What is left of a window is removed by sweeps.
select pg_temp.anew();
select enqueue_many('q', array_fill('1'::jsonb, array[5]),
  dedup_keys => array(select n::text from generate_series(1, 5) n), dedup_for => '10 s');
select pg_temp.say('1', null, '10 min'), pg_temp.say('1', key => 'plain');
select pop('q', 9);
select is((select count(*) from dedup), 6::bigint, 'windows outlive their jobs');
select sweep();
select is((select count(*) from dedup), 6::bigint, 'and sweeps');
select pg_temp.at('1 min');
select id as queue from queue where name = 'q' and current \gset
select is((_sweep_queue(:queue, 2)).purged, 2::bigint, 'until they are over, in small parts');
select is((_sweep_queue(:queue, 2)).purged, 2::bigint, 'one');
select is((_sweep_queue(:queue, 2)).purged, 1::bigint, 'after the other');
select is((select string_agg(key, ' ') from dedup), 'k', 'what is not over stays');
select pg_temp.at('1 h');
select is((select count from sweep() where task = 'purged'), 1::bigint, 'for its time');
select is((select count(*) from dedup), 0::bigint, 'nothing is left');

select * from finish();
rollback;
