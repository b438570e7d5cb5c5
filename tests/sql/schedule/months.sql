-- Months and years in periods that repeat from 1970.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(36);

select create_queue('q'), create_queue('outbox'), subscribe('t', 'q');
select schedule('stored', 'q', every => '30 days');
select throws_ok(format(call, period), '22023',
  what || ' must not have months or years, because they vary in length', format(call, period))
from (values
  ('every', $$ select schedule('new', 'q', every => '%s') $$),
  ('every', $$ select schedule('stored', 'q', every => interval '%s' * 2) $$),
  ('every', $$ select declare_schedules('app', array['{"name": "n", "queue": "q", "every": "%s"}'::jsonb]) $$),
  ('every', $$ update schedules set every = '%s' $$),
  ('every', $$ select next_runs(every => '%s') $$),
  ('dedup_for', $$ select enqueue('q', dedup_key => 'k', dedup_for => '%s',
    options => '{"dedup_aligned": true}') $$),
  ('dedup_for', $$ select publish('t', dedup_key => 'k', dedup_for => '%s',
    options => '{"dedup_aligned": true}') $$),
  ('dedup_for', $$ select enqueue_many('q', array['1'::jsonb], dedup_keys => '{k}',
    options => '{"items": [{"dedup_for": "%s", "dedup_aligned": true}]}') $$),
  ('dedup_for', $$ select enqueue_outbox('outbox', 'q',
    options => '{"dedup_key": "k", "dedup_for": "%s", "dedup_aligned": true}') $$)
) v (what, call), unnest(array['1 month', '1 year', '1 month 1 day']) period;
select lives_ok($$ select enqueue('q', dedup_key => 'sliding', dedup_for => '1 month') $$,
  'a window that is not aligned can have months');

-- Earlier releases stored '1 month' as 30 days.
create temp table tick as select next_run_at from schedules;
set local client_min_messages = error;
select is(schedule('stored', 'q', every => '1 month'), false, 'its declaration can be repeated');
select is(schedule('stored', 'q', every => '1 month', payload => '2'), true, 'also with a change');
select lives_ok('update schedules set priority = 1', 'other columns can be edited');
select results_eq('select next_run_at from schedules', 'table tick', 'its next tick stays');
select set_config('test.ahead', '720 hours', true);
select sweep();
select results_eq('select last_run_at from schedules', 'table tick', 'and fires');
select is(schedule('stored', 'q', cron => '@monthly'), true, 'cron can replace the interval');

select is(deliver_outbox('q', array[jsonb_build_object('id', gen_random_uuid(), 'payload', 3,
    'headers', null,
    'options', '{"dedup_key": "k", "dedup_for": "1 month", "dedup_aligned": true}'::jsonb)]),
  1::bigint, 'a stored job of an outbox is accepted');
select is((select dedup_key from jobs where payload = '3'), 'k', 'and enqueued');

select * from finish();
rollback;
