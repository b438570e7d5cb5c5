-- A claim reads the clock again after maintenance and after it evaluates dependencies.
begin;
set local search_path = pgq_sql, tap, public;
select plan(3);

create or replace function _run_maintenance_steps(queue_id bigint, sweep_due boolean, lanes_idle boolean)
returns text language sql as $$
  select pg_sleep(0.03);
  select set_config('test.maintained_at', _now()::text, true);
  select 'finished';
$$;

select create_queue('q', visibility_timeout => '1 min'), enqueue('q');
select count(*) from claim('q', 'w');
select cmp_ok((select lease_until from jobs), '>=',
  current_setting('test.maintained_at')::timestamptz + '1 min',
  'maintenance does not shorten the lease');
select cmp_ok(_next_maintenance_at((_find_queue('q')).id), '>=',
  date_part('epoch', current_setting('test.maintained_at')::timestamptz) + 0.05,
  'the pause before the next maintenance starts at the end of a long one');

create or replace function _evaluate_next_in_lanes(queue_id bigint, n integer, write_limit bigint)
returns void language sql as $$
  select pg_sleep(0.001);
  select set_config('test.evaluated_at', _now()::text, true);
$$;

select job_id as id from enqueue('q') \gset
select enqueue('q', depends_on => array[:id]);
select lease_until from claim('q', 'w') \gset
select cmp_ok(:'lease_until'::timestamptz, '>=',
  current_setting('test.evaluated_at')::timestamptz + '1 min',
  'the evaluation of dependencies does not shorten the lease');

select * from finish();
rollback;
