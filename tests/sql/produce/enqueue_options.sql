-- The initial state of a job, items of a batch, and aligned dedup windows.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(39);

select pg_temp.at('2040-01-01 10:20Z');
select create_queue(q, max_attempts => 3) from unnest('{q,batch,window}'::text[]) q;

select from enqueue('q', '"a"', group_key => 'g', options => '{"suspended": true}');
select from enqueue('q', '"b"', group_key => 'g', options => '{"suspended": false}');
select from enqueue_many('q', array['"c"'::jsonb], delays => '{1 day}', options => '{"suspended": true}');
select is(pg_temp.take(), 'b', 'a suspended job neither runs nor blocks its group');
select pg_temp.settle('ack', 'b'), resume(pg_temp.id('a')), resume(pg_temp.id('c'));
select is(pg_temp.take(), 'a', 'it keeps its run time when resumed');

select job_id as old from enqueue('q', options => '{"attempt": 2, "last_error": "old"}') \gset
select retry(job_id, token, error => 'new') from claim('q', 'w');
select is(state || attempt, 'dead3', 'earlier attempts count') from get_job(:old);
select is(array(select error from get_job_errors(:old)), '{old,new}', 'the earlier error is kept');
select job_id as old from enqueue('q', max_attempts => 2000000, options => '{"attempt": 1000000}') \gset
select retry(job_id, token) from claim('q', 'w');
select is(state, 'scheduled', 'the highest attempt has a backoff') from get_job(:old);

select job_id as parent from enqueue('q', '"p"',
  options => '{"child_results": [{"outcome": "acked", "result": 7}, {"outcome": "dead", "error": "bad"}]}') \gset
select is(pg_temp.take(), 'p', 'a parent does not wait for ended children');
select is(array(select concat_ws(' ', outcome, result, error) from child_results(:parent)), '{acked 7,dead bad}',
  'and reads their outcomes');
select pg_temp.settle('ack', 'p');
select is_empty('table link', 'which end with it');

select job_id as parent from enqueue('q') \gset
select from enqueue_many('batch', '{1,2}', dedup_keys => '{a,b}');
select is(array(
  select outcome from enqueue_many('batch', '{3,4,5,6}', dedup_keys => '{null,b,a,null}', max_attempts => 8,
    options => format('{"attempt": 1, "items": [{"suspended": true, "attempt": null}, {"dedup_mode": "replace"}, null,
      {"max_attempts": 9, "attempt": 2, "parent_id": %s}]}', :parent)::jsonb)),
  '{inserted,replaced,existing,inserted}', 'each item has its own dedup mode');
select is(array(
  select concat_ws(' ', payload, state, attempt, max_attempts, parent_id = :parent) from find_jobs('{"queue": "batch"}')),
  '{1 ready 0 3,4 ready 1 8,3 suspended 1 8,6 ready 2 9 t}', 'items override the batch');
select is_empty($$select * from enqueue_many('q', '{}', options => '{"items": []}')$$, 'an empty batch');
select alike(pg_temp.error_of(format($$select enqueue_many('q', '{1,2}', options => '{"items": [{}, %s]}')$$, item)),
  code || '%item 2%', item)
from (values ('1', '22023'), ('{"x": 1}', 'JQ005'), ('{"max_attempts": 0}', '22023'), ('{"parent_id": "x"}', '22023'),
  ('{"dedup_mode": "replace"}', '22023'), ('{"suspended": 1}', '22023')) v (item, code);
select throws_ok(format($$select enqueue_many('q', '{1,2}', options => %L)$$, o), '22023', null, o)
from unnest(array['{"items": [{}]}', '{"items": {}}', '{"dedup_aligned": true}', '["items"]']) o;

create function pg_temp.throttled(instant text) returns text language sql as $$
  select pg_temp.at('2040-01-01 ' || instant || 'Z');
  select outcome from enqueue('window', dedup_key => 'k', dedup_for => '1 hour',
    options => '{"dedup_aligned": true, "dedup_offset": "30 min"}')
$$;
select is(array(select pg_temp.throttled(t) from unnest('{10:21,10:29:50,10:30,11:29:50,11:31}'::text[]) t),
  '{inserted,existing,inserted,existing,inserted}', 'windows begin at half past');
select from enqueue_many('window', '{1,2}', dedup_keys => '{day,null}', dedup_for => '1 day',
  options => '{"dedup_aligned": true}');
select is(until, '2040-01-02 00:00Z', 'a day ends at midnight UTC') from dedup where key = 'day';

select throws_ok(format($$select enqueue('q', dedup_key => 'k', dedup_for => '1 hour', options => %L)$$, o), '22023', null, o)
from unnest(array['{"attempt": -1}', '{"attempt": 1.5}', '{"attempt": 1000001}', '{"last_error": 1}',
  '{"suspended": "true"}', '{"child_results": {"outcome": "acked"}}', '{"child_results": [1]}',
  '{"child_results": [{"outcome": "acked", "x": 1}]}', '{"dedup_offset": "1 min"}',
  '{"dedup_aligned": true, "dedup_offset": "1 hour"}']) o;

select create_queue('small', max_payload => 100);
select is(array(
  select outcome from enqueue_many('small', '{1,2}', dedup_keys => '{a,b}', dedup_mode => 'debounce',
    dedup_max_wait => '1 min', delays => '{1 s,null}',
    options => '{"items": [{"dedup_mode": "replace"}, {"dedup_for": "2 s"}]}')),
  '{inserted,inserted}', 'dedup options are checked after the items have overridden them');
select throws_ok(format($$select enqueue_many('small', '{1}', %s)$$, arguments), '22023', null, arguments)
from unnest(array[
  $$dedup_keys => '{a}', dedup_mode => 'debounce', options => '{"items": [{}]}'$$,
  $$dedup_keys => '{a}', dedup_max_wait => '1 s', options => '{"items": [{}]}'$$,
  $$options => '{"dedup_aligned": true, "items": [{}]}'$$]) arguments;
select alike(pg_temp.error_of(format(
  $$select enqueue('small', options => '{"child_results": [{"outcome": "acked", "result": %s}]}')$$, repeat('1', size))),
  expected, format('a child''s result of %s bytes', size))
from (values (100, 'accepted'), (101, 'JQ007%')) v (size, expected);

select * from finish();
rollback;
