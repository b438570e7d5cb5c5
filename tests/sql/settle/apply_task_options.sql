-- A claimed job gets the options of its task that it lacks.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(17);

-- Claims the only ready job, and returns its max_attempts under these options.
create function pg_temp.applied(options jsonb) returns integer language sql as $$
  select a.max_attempts
  from claim('q', 'w') c, apply_task_options(array[c.job_id], array[c.token], options) a
$$;

select create_queue('q', max_attempts => 9);
select enqueue('q', '1');
select is(pg_temp.applied('{"max_attempts": 2}'), 2, 'the task replaces the queue');
select enqueue('q', '2', max_attempts => 9);
select is(pg_temp.applied('{"max_attempts": 2}'), 9, 'the job''s own value stays');
select enqueue('q', '3', max_attempts => 3);
select is(pg_temp.applied('{"retry_for": "1 day"}'), 3, 'max_attempts discards retry_for');
select is((select retry_delay from job where payload = '3'), null, 'and its delays');
select enqueue('q', '4', headers => '{"task_options": false}');
select is(pg_temp.applied('{"max_attempts": 2}'), null, 'a job can refuse the options');

select enqueue('q', '5', options => '{"on_failure": {"queue": "q", "priority": 5}}');
select pg_temp.applied('{"on_failure": {"queue": "q"}}');
select is((select _failure_hook(id, redrives) -> 'priority' from job where payload = '5'), '5',
  'the job''s own on_failure stays');
select is_empty($$
  select a from jobs j, apply_task_options(array[j.job_id], array[j.token + 1], '{}') a $$,
  'a stale token changes nothing');
select set_config('test.ahead', '1 hour', true);
select is_empty($$
  select a from jobs j, apply_task_options(array[j.job_id], array[j.token], '{}') a $$,
  'nor does an expired lease');
select set_config('test.ahead', '', true);

select schedule('often', 'q', every => '1 minute');
select run_schedule('often');
select is(pg_temp.applied('{"max_attempts": 1}'), 1,
  'the task replaces a frequent schedule''s default');

select throws_ok(format($$ select apply_task_options('{1}', '{1}', %L) $$, options), '22023', null,
  options)
from unnest(array['[]', '{"max_attempts": 0}', '{"max_attempts": "x"}', '{"retry_for": "0 s"}',
  '{"on_failure": 1}']) options;
select throws_ok($$ select apply_task_options('{1}', '{1}', '{"priority": 1}') $$, 'JQ005');

-- The upgrade to release 0014 sets this sequence.
select enqueue('q', '7');
select setval('task_options_from', (extract(epoch from _now()) * 1e6)::bigint + 1000);
select set_config('test.ahead', '1 second', true);
select is(pg_temp.applied('{"max_attempts": 1}'), null, 'a job from before the upgrade stays');
select run_schedule('often');
select is(pg_temp.applied('{"max_attempts": 1}'), null, 'so does the job of such a schedule');
select setval('task_options_from', 0);

select * from finish();
rollback;
