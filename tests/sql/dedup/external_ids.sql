-- External ids.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(30);

create function pg_temp.put(id text, queue text default 'q', key text default null, mode text default null)
returns text language sql as $$
  select outcome from enqueue(queue, to_jsonb(id), dedup_key => key, dedup_mode => mode,
    options => jsonb_build_object('external_id', id))
$$;
create function pg_temp.named(id text, origin text default 'q') returns text language sql as $$
  select queue || ' ' || state from get_job_by_external_id(origin, id)
$$;
select pg_temp.at('2040-01-01 10:00Z');
select create_queue('q', keep_done => '1 hour'), create_queue('dlq'), create_queue('r', dead_letter_queue => 'dlq');

select is(pg_temp.put('a'), 'inserted', 'a new id');
select is(pg_temp.put('a'), 'existing', 'a live job keeps its id');
select is(pg_temp.put('a', 'r'), 'inserted', 'each queue has its own ids');
select is(count_matching('{"external_id": "a"}'), 2::bigint, 'a filter searches all queues');
select is(count_matching('{"external_id": "a", "queue": "r"}'), 1::bigint, 'or one');
select is(count_matching('{"external_id": "A", "queue": "r"}'), 0::bigint, 'case matters');
select dead_letter(job_id, token, 'bad') from claim('q', 'w');
select is(pg_temp.named('a') || ' ' || pg_temp.put('a'), 'q dead existing', 'a dead job keeps its id');
select from redrive(queue => 'q');
select job_id as a, ack(job_id, token) from claim('q', 'w') \gset
select is(pg_temp.named('a') || ' ' || pg_temp.put('a'), 'q done existing', 'a kept job keeps its id');
select pg_temp.at('2040-01-01 12:00Z');
select is(pg_temp.named('a'), null, 'the id ends with the retention');
select is(get_external_ids(:a), '{}', 'in both directions');
select is(pg_temp.put('a'), 'inserted', 'and is free before a sweep');

select dead_letter(job_id, token, 'bad') from claim('r', 'w');
select from sweep();
select is(pg_temp.named('a', 'r') || ' ' || pg_temp.put('a', 'r'), 'dlq ready existing', 'the id names the dead letter');
select from redrive_queue('dlq');
select is(pg_temp.named('a', 'r'), 'r ready', 'and then its replay');
select ack(job_id, token) from claim('r', 'w');
select pg_temp.at('2040-01-03 12:00Z');
select from sweep();
select is((select count(*) from job_external_id), 1::bigint, 'a sweep deletes only the ids of deleted jobs');

select pg_temp.put('b', key => 'k'), pg_temp.put('c', key => 'k'), pg_temp.put('d', 'q', 'k', 'replace');
select is(pg_temp.put('b', 'q', 'k', 'replace'), 'existing', 'a repeated call replaces nothing');
select is(array(
  select outcome from enqueue_many('q', '{1,2,3,4,5}', dedup_keys => '{x,null,y,k,null}', options => '{"items": [
    {"external_id": "a"}, {"external_id": "e"}, {"external_id": "e"}, {"external_id": "f"}, null]}')),
  '{existing,inserted,existing,existing,inserted}', 'ids in a batch');
select is(array(select key from dedup), '{k}', 'duplicates reserve no dedup key');
select is(get_external_ids(pg_temp.id('d')), '{b,c,d,f}', 'each id names the job that its call returned');
select from change_jobs('cancel', '{"external_id": "e"}');
select is(array(select payload from done_jobs), '{2}', 'a change by external id');

create temp table saved as select array(select export_jobs('{q}')) as lines;
select purge_queue('q'), pg_temp.put('b');
select throws_like('select import_jobs(lines) from saved', '%already has the external id', 'an import cannot take an id');
select drop_queue('q', force => true);
select from saved, import_jobs(lines);
select is(pg_temp.named('c') || ', ' || pg_temp.named('e'), 'q ready, q cancelled', 'an import restores ids');

select subscribe(pattern => 't', queue => q) from unnest('{q,r}'::text[]) q;
select publish('t', options => '{"external_id": "p"}') from generate_series(1, 2);
select is(array(select queue from find_jobs('{"headers_has": {"topic": "t"}}') order by 1), '{q,r}',
  'a repeated publish adds nothing');

select throws_ok('select ' || call, code::char(5), null, call)
from (values
  ($$pg_temp.put('')$$, '22023'),
  ($$pg_temp.put(repeat('x', 1001))$$, '22023'),
  ($$enqueue('q', options => '{"external_id": 1}')$$, '22023'),
  ($$enqueue_many('q', '{1,2}', options => '{"external_id": "z"}')$$, '22023'),
  ($$schedule(name => 's', queue => 'q', cron => '@daily', options => '{"external_id": "z"}')$$, '22023'),
  ($$get_job_by_external_id('q', null)$$, '22023'),
  ($$get_job_by_external_id('none', 'a')$$, 'JQ001'),
  ($$get_external_ids(null)$$, '22023')) v (call, code);

select * from finish();
rollback;
