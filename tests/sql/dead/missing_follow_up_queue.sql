-- The queue of on_failure is missing at an enqueue on a shard, or at an import.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(3);

select set_shard(1), create_queue('q'), create_queue('alerts');
select is(
  pg_temp.error_of($$ select enqueue('q', options => '{"on_failure": {"queue": "other"}}') $$),
  'JQ001 no such queue: queue "other" is not on shard 1', 'a shard names itself');

select enqueue('q', '"a"', options => '{"on_failure": {"queue": "alerts"}}');
create temp table exported as select array(select * from export_jobs('{q}')) as lines;
select drop_queue('q', force => true), drop_queue('alerts');
select lives_ok('select import_jobs(lines) from exported', 'an import does not need the queue');
select is(pg_temp.states(), 'a:ready', 'and keeps the job');

select * from finish();
rollback;
