-- export_jobs and import_jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(39);

select create_queue('q', keep_done => '1 day', options => '{"max_backlog": 7}');
select enqueue_many('q', array['"done"', '"dead"', '"retried"']::jsonb[], max_attempts => 9);
select pg_temp.take(), pg_temp.settle('ack', 'done'), pg_temp.settle('dead_letter', 'dead');
select pg_temp.settle('retry', 'retried', $$, error => 'first', delay => '1 hour'$$);
select pg_temp.put_group('running', 'g'), pg_temp.take(), pg_temp.put_group('next', 'g');
select enqueue('q', '"keyed"', dedup_key => 'k', depends_on => array[pg_temp.id('next')]);
set constraints all immediate;
create temp table exported as select * from export_jobs('{q}') with ordinality e (line, number);

-- Returns the export under another queue name, with `edit` merged into the records of one type.
create function pg_temp.lines(queue text, type text default null, edit jsonb default null)
returns text[] language sql as $$
  select array_agg(case when r ->> 'type' = type then r || edit else r end::text order by number)
  from exported, cast(replace(line, '"q"', to_json(queue)::text) as jsonb) r
$$;
create function pg_temp.import(lines text[]) returns text language sql as $$
  select pg_temp.error_of(format('select import_jobs(%L)', lines))
$$;
-- Returns a queue's job records without the fields that an import renumbers.
create function pg_temp.records(queue text) returns setof jsonb language sql as $$
  select r - '{id,queue,settings,token,waits_for,awaited}'::text[]
  from export_jobs(array[queue]) line, cast(line as jsonb) r
  where r ->> 'payload' <> 'running'
$$;

-- Invalid input.
select matches(pg_temp.import(pg_temp.lines('copy', type, edit::jsonb)),
  '^22023 line \d+: ' || message, type || ' ' || edit)
from (values
  ('header', '{"format": "csv"}', 'expected the header'),
  ('header', '{"version": 2}', 'unsupported format version'),
  ('job', '{"type": "task"}', 'unknown record type "task"'),
  ('job', '{"colour": 1}', 'unknown field "colour"'),
  ('job', '{"attempt": null}', 'field "attempt" is missing'),
  ('job', '{"priority": 40000}', 'field "priority" has an invalid value'),
  ('job', '{"max_attempts": 0}', '.*max_attempts'),
  ('job', '{"id": 0}', 'the record repeats line 3'),
  ('job', '{"settings": 0}', 'no queue record matches'),
  ('dead_job', '{"reason": "none"}', '.*reason'),
  ('end', '{"records": 1}', 'the export should have 1 records')
) v (type, edit, message);
savepoint repeated;
select create_queue('all', options => '{"group_rate_limit": 9}'), set_group_limits('all', 'g', 2);
select enqueue('all', group_key => 'g', options => '{"external_id": "e"}');
select fail_step(job_id, token, 's', max_attempts => 3), save_retry_state(job_id, token, 1),
  retry(job_id, token, error => 'e'), enqueue('all', depends_on => array[job_id])
from claim('all', 'w');
select array(select export_jobs('{all}')) as every_type \gset
rollback to repeated;
select matches(
  pg_temp.import(array(
    select case r ->> 'type' when 'end' then r || jsonb_build_object('records', number - 1)
      else r end::text
    from unnest(:'every_type'::jsonb[]) with ordinality e (r, number),
      generate_series(1, case r ->> 'type' when type then 2 else 1 end)
    order by number)),
  '^22023 line \d+: the record repeats line', 'a repeated ' || type || ' is rejected')
from unnest(
  '{queue,link,error,step_failure,retry_state,external_id,group_setting,group_starts}'::text[]) type;
select is(pg_temp.import(null), '22023 lines must not be null', 'null is rejected');
select is(pg_temp.import(array['', '{"payload": secret']),
  '22023 line 2: invalid input syntax for type json: each line must be one complete JSON object',
  'a syntax error does not quote the line');
select matches(pg_temp.import(pg_temp.lines('a') || pg_temp.lines('b')), '22023 .*exactly one export',
  'two exports are rejected');
select throws_ok(
  $$ select import_jobs((pg_temp.lines('copy'))[:3]); set constraints all immediate $$,
  '22023', 'the export is truncated: it has no end record');

-- A new queue.
select is_empty($$ select import_jobs((pg_temp.lines('copy'))[:3]) $$, 'a part returns no rows');
select is(jsonb_object_agg(item, count) - 'error', '{"queue": 1, "job": 4, "dead_job": 1,
  "done_job": 1, "link": 1, "dedup_key": 1, "existing_queue": 0, "released_job": 1}',
  'the last part returns the counts')
from import_jobs((pg_temp.lines('copy'))[4:]);
select lives_ok('set constraints all immediate', 'a complete import can commit');
select results_eq($$ select pg_temp.records('copy') $$, $$ select pg_temp.records('q') $$,
  'the jobs keep their fields and order');
select is(array(select o::text from queue_options o where queue = 'copy' order by name),
  '{"(copy,max_backlog,7)","(copy,max_crashes,6)"}', 'the queue keeps its options');
select is(array(select error from get_job_errors(pg_temp.id('retried'))), '{first}',
  'the errors belong to the new id');
select is(job_id, pg_temp.id('keyed'), 'so does the key') from enqueue('copy', dedup_key => 'k');
select is(pg_temp.take('copy'), 'running', 'the lease is released; the group and link still apply');

-- An existing queue.
select create_queue('taken'), enqueue('taken', dedup_key => 'k');
select matches(pg_temp.import(pg_temp.lines('taken')),
  'JQ004 line .+ job .+ already holds the dedup key', 'a key in use is rejected');
select create_queue('single', policy => 'singleton');
select matches(pg_temp.import(pg_temp.lines('single')), 'JQ004 line 2: the queue exists with policy',
  'another policy is rejected');
select create_queue('old', max_attempts => 2);
select enqueue('old', dedup_key => 'k', dedup_for => '1 s');
select pop('old');
select set_config('test.ahead', '5 s', true);
select is(pg_temp.import(pg_temp.lines('old')), 'accepted', 'a key is free after its window');
select is(job_id, pg_temp.id('keyed'), 'the new job holds it') from enqueue('old', dedup_key => 'k');
select is(max_attempts, 2, 'the queue keeps its settings') from queues where queue = 'old';
select is(pg_temp.take('old'), 'running', 'the group keeps its order');

select enqueue('q', depends_on => array[pg_temp.id('next')]);
select throws_ok($$ select export_jobs('{q}') $$, 'JQ004',
  'cannot export only one of two linked jobs');
select lives_ok($$ select export_jobs('{q,old}') $$, 'both queues can be exported together');

select * from finish();
rollback;
