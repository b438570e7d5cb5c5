-- A redrive restores the jobs that on_dead has cancelled, and they run in order.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(10);

select create_queue('letters'), create_queue('q');
create function pg_temp.fail_pipeline() returns void language sql as $$
  select enqueue('q', '"extract"', dedup_key => 'pipeline');
  select enqueue('q', '"load"', depends_on => array[pg_temp.id('extract')]);
  select enqueue('q', '"report"', depends_on => array[pg_temp.id('load')]);
  select dead_letter_job(pg_temp.id('extract'));
  select pg_temp.take();
  select pg_temp.take();
$$;
create function pg_temp.change(action text, filter jsonb, dry_run boolean default false)
returns text language sql as $$
  select string_agg(outcome, ' ' order by outcome)
  from change_jobs(action, filter, dry_run => dry_run)
$$;
create function pg_temp.run_all() returns text language sql as $$
  select string_agg(p.payload #>> '{}', ' ') from generate_series(1, 3) g, pop('q', 10 + g) p
$$;

select pg_temp.fail_pipeline();
select is(pg_temp.change('redrive', '{"queue": "q"}', dry_run => true),
  'redriven restored restored', 'a dry run lists the indirect dependents too');
select is(pg_temp.states(), 'extract:dead load:cancelled report:cancelled', 'and changes nothing');
select is(pg_temp.change('redrive', '{"dedup_key": "pipeline"}'), 'redriven restored restored',
  'a filter can name the dedup key');
select is(pg_temp.states(), 'extract:ready load:waiting report:waiting', 'the dependents wait');
select is(pg_temp.run_all(), 'extract load report', 'and run in order');

select alter_queue('q', dead_letter_queue => 'letters');
select pg_temp.fail_pipeline();
select alter_queue('q', max_attempts => 9);
select results_eq(
  $$ select outcome from change_jobs('reconfigure', '{"queue": "letters"}') $$,
  array['reconfigured'], 'the job in a dead letter gets the new settings');
select is_empty(
  $$ select from change_jobs('reconfigure', '{"queue": "letters"}') $$, 'but only once');
select is(pg_temp.change('replay', '{"queue": "letters"}'), 'replayed restored restored',
  'a replay restores the dependents too');
select is(max_attempts, 9, 'the job has the new settings') from get_job(pg_temp.id('extract'));
select is(pg_temp.run_all(), 'extract load report', 'and the pipeline runs in order');

select * from finish();
rollback;
