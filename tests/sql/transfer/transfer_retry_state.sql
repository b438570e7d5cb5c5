-- An export and a move carry the values of save_retry_state.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(15);

select create_queue('q', keep_done => '1 day');
select enqueue_many('q', array['{"a": [1]}', 'null', '"text"', '0', 'false', '"none"']::jsonb[]);
select save_retry_state(job_id, token, 2, nullif(payload, '"none"'), 'e') from claim('q', 'w', 6);
select ack(1, 1), dead_letter(2, 1), release(3, 1), release(4, 1, '1 hour');
create temp table exported as select * from export_jobs('{q}') with ordinality e (line, number);

-- Returns the export under another queue name, with `edit` merged into the first retry state.
create function pg_temp.lines(edit jsonb default '{}') returns text[] language sql as $$
  select array_agg(
    case when r @> '{"type": "retry_state", "job_id": 1}' then r || edit else r end::text
    order by number)
  from exported, cast(replace(line, '"q"', '"copy"') as jsonb) r
$$;
create function pg_temp.stored(name text) returns setof text language sql as $$
  select concat_ws(' ', j.payload, s.retries, s.failures, s.state)
  from all_jobs j, get_retry_state(j.job_id) s
  where j.queue = name
  order by j.job_id
$$;

select matches(pg_temp.error_of(format('select import_jobs(%L)', pg_temp.lines(edit::jsonb))),
  '^22023 line \d+: ' || message, edit)
from (values
  ('{"retries": null}', 'field "retries" is missing'),
  ('{"failures": null}', 'field "failures" is missing'),
  ('{"job_id": null}', 'field "job_id" is missing'),
  ('{"retries": "many"}', 'invalid input syntax'),
  ('{"retries": -1, "failures": 0}', '.*invalid value'),
  ('{"failures": -1}', '.*invalid value'),
  ('{"failures": 3}', '.*invalid value'),
  ('{"retries": 2147483647, "failures": 2147483647}', '.*invalid value'),
  ('{"colour": 1}', 'unknown field "colour"'),
  ('{"job_id": 2}', 'the record repeats line')
) v (edit, message);

select is(count, 6::bigint, 'the import counts the records')
from import_jobs(pg_temp.lines()) where item = 'retry_state';
select results_eq($$select pg_temp.stored('copy')$$,
  array['{"a": [1]} 2 1 {"a": [1]}', 'null 2 1 null', '"text" 2 1 "text"', '0 2 1 0',
    'false 2 1 false', '"none" 2 1'],
  'done, dead and live jobs keep their values, and a JSON null differs from no state');
select is(retrying, 4::bigint, 'the live jobs are retrying') from count_substates('copy');
select sweep();
select results_eq($$select pg_temp.stored('copy')$$, $$select pg_temp.stored('q')$$,
  'a sweep keeps the imported values');

-- A move keeps a job whose values have changed since the copy.
select _check_move('{q}') as ids \gset
select array_agg(digest) as copied from _lock_for_move(:'ids') \gset
select save_retry_state(5, 1, 3, 'false'), save_retry_state(6, 1, 2, '"changed"');
select _delete_moved_queues(:'ids', :'copied', 7);
select is(array(select job_id from dead_jobs where reason = 'queue dropped' order by 1), '{5,6}',
  'a move notices a new retry and a new state');

select * from finish();
rollback;
