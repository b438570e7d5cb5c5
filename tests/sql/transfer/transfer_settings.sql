-- The options of jobs and the limits of groups in export_jobs and import_jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(17);

select create_queue('q');
select set_group_limits('q', 'limited', group_limit => 5, rate_limit => 2, rate_interval => '1 h');
select pause_group('q', 'paused', duration => '1 day');
select pg_temp.put_group('first second third', 'limited'), pg_temp.put_group('held', 'paused');
select pg_temp.take(n => 1), pg_temp.settle('ack', 'first');
select enqueue('q', '"own"', delay => '2 days',
  options => '{"external_id": "order-1", "keep_dead": "3 days", "max_run_time": "5 s"}');
create temp table exported as select * from export_jobs('{q}') with ordinality e (line, number);

-- Imports the export under another queue name, with `edit` merged into the records of one type.
create function pg_temp.import(queue text, type text default null, edit jsonb default null)
returns text language sql as $$
  select pg_temp.error_of(format('select import_jobs(%L)', array_agg(
    case when r ->> 'type' = type then r || edit else r end::text order by number)))
  from exported, cast(replace(line, '"q"', to_json(queue)::text) as jsonb) r
$$;
create function pg_temp.groups(name text) returns setof jsonb language sql as $$
  select to_jsonb(g) - 'queue' from group_settings g where queue = name order by group_key
$$;

select matches(pg_temp.import('copy', type, edit::jsonb), '^22023 line \d+: .*' || message,
  type || ' ' || edit)
from (values
  ('group_setting', '{"group_limit": 0}', 'group_limit'),
  ('group_starts', '{"starts": [0]}', '"starts" must be a list of positive integers'),
  ('group_starts', '{"starts": [1, 1]}', '"started_at" must have one ascending time'),
  ('run_limit', '{"max_run_time": "PT0S"}', 'max_run_time'),
  ('retention', '{"keep_dead": "-1 s"}', 'keep_dead'),
  ('external_id', '{"external_id": ""}', 'external_id')
) v (type, edit, message);

-- A new queue.
select is(pg_temp.import('copy'), 'accepted', 'the unchanged export is accepted');
select results_eq($$ select pg_temp.groups('copy') $$, $$ select pg_temp.groups('q') $$,
  'the groups keep their limits and pauses');
select is(get_keep_dead(pg_temp.id('own')), '3 days', 'a job keeps its keep_dead');
select results_eq(
  $$ select job_id from find_jobs('{"queue": "copy", "external_id": "order-1"}') $$,
  array[pg_temp.id('own')], 'and its external id');
select is(pg_temp.take('copy'), 'second', 'a start before the export counts toward the rate');
select pg_temp.settle('ack', 'second');
select set_config('test.ahead', '61 min', true);
select is(pg_temp.take('copy'), 'third', 'until its interval ends');
select pg_temp.settle('ack', 'third');
select set_config('test.ahead', '25 h', true);
select is(pg_temp.take('copy'), 'held', 'the pause ends on time');

-- An existing queue.
select create_queue('taken'), enqueue('taken', options => '{"external_id": "order-1"}');
select matches(pg_temp.import('taken'), '^JQ004 .*external id', 'an external id in use is rejected');
select create_queue('old');
select is(pg_temp.import('old'), 'accepted', 'another queue accepts the export');
select is_empty($$ select pg_temp.groups('old') $$, 'and keeps the settings of its groups');
select is(pg_temp.take('old'), 'second held', 'so each group runs one job');

select * from finish();
rollback;
