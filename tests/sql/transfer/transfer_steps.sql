-- Steps, waits and signals in export_jobs and import_jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(25);

select create_queue('q');
select enqueue('q', '"job"');
select job_id as original, token from claim('q', 'w') \gset
select save_step(:original, :token, 'charge', '7'), signal(:original, 'paid', '1');
select wait_for(:original, :token, 'payment', signal => 'paid');
select wait_for_any(
  :original, :token, 'nap', '{wake}', '2 h', options => '{"sleep": true, "release": false}');
select wait_for_any(:original, :token, 'review', '{yes,no}', '1 h');
create temp table exported as select * from export_jobs('{q}') with ordinality e (line, number);

-- Imports the export into the queue "copy", with `edit` merged into the step record of one name
-- and the field `omit` removed from it.
create function pg_temp.import(
  name text default null, edit jsonb default '{}', omit text default ''
) returns text language sql as $$
  select pg_temp.error_of(format('select import_jobs(%L)', array_agg(
    case when r ->> 'name' = name then (r || edit) - omit else r end::text order by number)))
  from exported, cast(replace(line, '"q"', '"copy"') as jsonb) r
$$;

select matches(pg_temp.import(name, edit::jsonb), '^22023 line \d+: ' || message, name || edit)
from (values
  ('charge', '{"name": ""}', 'name'),
  ('charge', '{"bytes": 1}', 'unknown field "bytes"'),
  ('charge', '{"depth": -1}', 'field "depth"'),
  ('charge', '{"created_at": "infinity"}', 'field "created_at" must be finite'),
  ('charge', '{"deadline": "2030-01-01"}', 'field "deadline" is only for a wait'),
  ('charge', '{"sleep": true}', 'field .* are only for a wait'),
  ('charge', '{"outcome": "delivered"}', 'field "outcome" is only for a wait or signal'),
  ('paid', '{"signal": "paid"}', 'field "signal" is only for a wait'),
  ('paid', '{"outcome": "signalled"}', 'field "outcome" of a signal'),
  ('payment', '{"outcome": "delivered"}', 'field "outcome" of a wait'),
  ('payment', '{"ended_at": null}', 'field "ended_at" must accompany "outcome"'),
  ('review', '{"value": 1}', 'field "value" is only for a step or signal'),
  ('review', '{"deadline": "infinity"}', 'field "deadline" must be finite'),
  ('review', '{"signals": ["yes"]}', 'field "signals" must list'),
  ('review', '{"signals": ["no", "maybe"]}', 'field "signals" must list'),
  ('review', '{"signals": ["yes", ""]}', 'signal')
) v (name, edit, message);
select matches(pg_temp.import('charge', omit => 'value'), '^22023 .*"value" is missing',
  'a step needs a value');
select matches(pg_temp.import('charge', jsonb_build_object('value', repeat('x', 1048575))),
  '^22023 .*"value" exceeds', 'of at most 1 MiB');

select is(pg_temp.import(), 'accepted', 'the unchanged export is accepted');
select job_id as copy from jobs where queue = 'copy' \gset
select results_eq(
  format('select * from get_steps(%s)', :copy), format('select * from get_steps(%s)', :original),
  'the new job has the same steps, waits and signals');
select results_eq(
  format('select * from get_waits(%s)', :copy), format('select * from get_waits(%s)', :original),
  'the waits keep their properties');
select is(next_run_at('copy'), _now() + '1 h', 'the job is due at the deadline of its wait');
select is(signal(:copy, 'no', '2'), 'delivered', 'a signal to the new id wakes it');
select is(pg_temp.take('q'), '', 'but not the original');
select is(
  (select (w.outcome, w.signal, w.value)::text
   from claim('copy', 'w') c, wait_for_any(c.job_id, c.token, 'review', '{yes,no}') w),
  '(signalled,no,2)', 'and ends its wait');

select * from finish();
rollback;
