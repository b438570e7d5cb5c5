-- An ack unparks one batch of dependents. Claims unpark the others without waiting for a sweep.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(4);

select create_queue('q'), create_queue('first');
select job_id as first from enqueue('first', '"first"') \gset
select count(*)
from enqueue_many('q', array_fill('1'::jsonb, '{1010}'), depends_on => array[:first]);
select is(string_agg(pg_temp.take('q', 2000), ''), '', 'no dependent runs before its dependency')
from generate_series(1, 3);

select pg_temp.take('first');
select pg_temp.settle('ack', 'first'), pg_temp.skip_maintenance('q');
select isnt_empty($$ select from jobs where state = 'waiting' $$, 'the ack leaves some parked');
select is((select count(distinct job_id) from claim('q', 'w', 2000)), 1010::bigint,
  'a claim without maintenance returns all dependents');
select is(pg_temp.take(), '', 'none is returned twice');

select * from finish();
rollback;
