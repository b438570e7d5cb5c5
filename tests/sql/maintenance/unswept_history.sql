-- If no sweep has run for a day, claims delete expired history in batches.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(8);

create function pg_temp.stored_after_claim(clock text) returns bigint language sql as $$
  select pg_temp.at(clock);
  select pg_temp.take('idle');
  select count(*) from done_job;
$$;

select pg_temp.at('2040-01-01 10:00Z');
select create_queue('q'), create_queue('idle');
select enqueue_many('q', array_fill('0'::jsonb, '{1500}'));
select enqueue('q', options => '{"keep_done": "15 days"}');
select count(*) from pop('q', 1000);
select count(*) from pop('q', 1000);
create temp table files as
select c.oid, c.relfilenode from pg_class c where c.relname like 'done\_job\_%' and c.relkind = 'r';

select is(pg_temp.stored_after_claim('2040-01-03 09:00Z'), 1501::bigint, 'unexpired history stays');
select pg_temp.at('2040-01-03 23:00Z'), sweep();
select is(pg_temp.stored_after_claim('2040-01-04 22:00Z'), 1501::bigint,
  'within a day of a sweep, claims leave history to the next one');
select is(pg_temp.stored_after_claim('2040-01-04 23:01Z'), 501::bigint,
  'then a claim of any queue deletes one batch');
select is(pg_temp.stored_after_claim('2040-01-04 23:01:02Z'), 1::bigint,
  'the next claim continues');
select is(pg_temp.stored_after_claim('2040-01-17 00:01Z'), 0::bigint, 'long history is deleted too');
select is_empty('select from files f join pg_class c using (oid) where c.relfilenode <> f.relfilenode',
  'no partition is truncated');

select enqueue('q', to_jsonb(string_agg(md5(i || ' ' || j), '')))
from generate_series(1, 4) i, generate_series(1, 25000) j group by i;
select count(*) from generate_series(1, 4) i, pop('q', 1 + 0 * i);
select setval('last_sweep', 0);
select is(pg_temp.stored_after_claim('2040-01-20 00:01Z'), 1::bigint,
  'bytes also limit a batch, here in an installation that has never been swept');
select is(pg_temp.stored_after_claim('2040-01-20 00:01:02Z'), 0::bigint, 'and the rest follows');

select * from finish();
rollback;
