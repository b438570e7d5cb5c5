-- A cancelled job cannot return if it is not in history, or if another job holds its dedup key.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(6);

select create_queue('q', keep_done => '1 day'), enqueue('q', '"parent"');
select enqueue('q', parent_id => pg_temp.id('parent'), options => '{"keep_done": "0"}');
select cancel_tree(pg_temp.id('parent'));
select is(restore_job(pg_temp.id('parent')), 'suspended',
  'a parent is suspended if its child is not in history');

select enqueue('q', '"parent"');
select enqueue('q', '"child"', parent_id => pg_temp.id('parent'), dedup_key => 'c');
select cancel_tree(pg_temp.id('parent')), enqueue('q', dedup_key => 'c');
select is(restore_job(pg_temp.id('parent')), 'suspended',
  'a parent is suspended if another job holds the key of its child');
select is(state, 'cancelled', 'that child stays cancelled') from get_job(pg_temp.id('child'));

-- Two jobs with one key each depend on a job that dies. The next claim cancels the dependent.
select enqueue('q', '"first"');
select enqueue('q', '"older"', depends_on => array[pg_temp.id('first')], dedup_key => 'k');
select dead_letter_job(pg_temp.id('first')), pg_temp.take();
select enqueue('q', '"second"');
select enqueue('q', '"newer"', depends_on => array[pg_temp.id('second')], dedup_key => 'k');
select dead_letter_job(pg_temp.id('second')), pg_temp.take();

select redrive(array[pg_temp.id('first')]);
select is(state, 'waiting', 'the older job returns while the key is free')
from get_job(pg_temp.id('older'));
select redrive(array[pg_temp.id('second')]);
select is(state, 'waiting', 'the newer job then takes the key') from get_job(pg_temp.id('newer'));
select is(state, 'cancelled', 'the older job is cancelled again') from get_job(pg_temp.id('older'));

select * from finish();
rollback;
