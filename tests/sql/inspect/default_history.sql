-- A queue with default settings keeps its results and external ids for two days.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(14);

create function pg_temp.put(name text, depends_on text default null) returns text language sql as $$
  select outcome from enqueue('q', to_jsonb(name),
    depends_on => array_remove(array[pg_temp.id(depends_on)], null),
    options => jsonb_build_object('external_id', name))
$$;

select pg_temp.at('2040-01-01 10:00Z');
select create_queue('q'), pg_temp.put('charge'), pg_temp.put('ship', 'charge');
select pg_temp.take(), pg_temp.settle('ack', 'charge', ', result => ''12''');
select pg_temp.id('charge') as charge, pg_temp.id('ship') as ship \gset
select pg_temp.at('2040-01-03 09:59Z');
select is(result, '12', 'the result is kept') from get_result(:charge);
select is(pg_temp.put('charge'), 'existing', 'a repeated enqueue does not repeat the work');

select cancel(:ship);
select is(restore_job(:ship), 'restored', 'a cancelled job can be restored');
select is(pg_temp.put('ship'), 'existing', 'and keeps its id then');
select cancel(:ship);
select is(pg_temp.put('ship', 'charge'), 'inserted', 'otherwise a new job takes its id');
select is(pg_temp.put('ship', 'charge'), 'existing', 'once');
select is(restore_job(:ship), 'duplicate', 'the old job cannot run beside the new one');
select is(pg_temp.take(), 'ship', 'a dependency that has succeeded is met');
select pg_temp.settle('ack', 'ship');
select is(restore_job(:ship), 'duplicate', 'the old job cannot run after the new one');
select throws_ok(format('select enqueue(''q'', depends_on => ''{%s}'')', :ship), 'JQ003', null,
  'a cancelled dependency is not met');

select pg_temp.at('2040-01-03 10:00Z');
select is_empty(format('select from get_result(%s)', :charge), 'the history ends after two days');
select is(pg_temp.put('charge'), 'inserted', 'which frees the id');

select create_queue('none', keep_done => '0');
select export_jobs('{none}') as line into temp exported;
select drop_queue('none');
select import_jobs(array(table exported));
select is(keep_done, '0', 'an imported queue keeps its 0') from queues where queue = 'none';
select alter_queue('none', reset => '{keep_done}');
select is(keep_done, '2 days', 'reset restores the default') from queues where queue = 'none';

select * from finish();
rollback;
