-- The figures per task: stored jobs, reports, and the limits on names.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(26);

-- Sets the clock to the given time after the start of a minute.
create function pg_temp.go(ahead interval) returns text language sql as
  $$ select set_config('test.ahead',
       (date_trunc('minute', now()) + '1 min' + ahead - clock_timestamp())::text, true) $$;
create function pg_temp.report(task_counts jsonb) returns boolean language sql as
  $$ select pgq_sql.report_worker('w', '{*}',
       options => jsonb_build_object('task_counts', task_counts)) $$;
create function pg_temp.names(prefix text, figures jsonb) returns jsonb language sql as
  $$ select jsonb_build_object('many', jsonb_object_agg(prefix || g, figures))
     from generate_series(1, 150) g $$;

select pg_temp.go('0');
select create_queue('q', retry_delay => '1 min'), create_queue('letters'), create_queue('many');
select create_queue('routed', dead_letter_queue => 'letters');
select is_empty('select task_stats()', 'idle queues have no rows');

-- Stored jobs.
select enqueue('q', headers => '{"task": "a"}') from generate_series(1, 3);
select retry(job_id, token, error => 'e') from claim('q', 'w');
select dead_letter(job_id, token) from claim('q', 'w');
select claim('q', 'w');
select enqueue('q', headers => '{"task": "b"}', priority => 5),
  enqueue('q', headers => '{"task": "b"}', delay => '1 day');
select suspend(job_id) from enqueue('q', headers => '{"task": "b"}');
select enqueue('q', headers => h)
from unnest(array[null, '{"task": 1}', '{"task": ""}', jsonb_build_object('task', repeat('x', 201))]) h;
select results_eq(
  $$ select task, queued::int, running::int, retrying::int, dead::int, exact from task_stats('q') $$,
  $$ values ('a' collate "default", 1, 1, 1, 1, true), ('b', 3, 0, 0, 0, true),
    (null, 4, 0, 0, 0, true) $$,
  'jobs are counted by state, and those without a usable name share a row');
select results_eq($$ select retrying::int, exact from task_stats('q', bound => 2) where task = 'a' $$,
  $$ values (1, false) $$, 'a backlog does not hide a retrying job');
select enqueue('routed', headers => '{"task": "c"}');
select dead_letter(job_id, token) from claim('routed', 'w');
select is(string_agg(queue || ' ' || queued, ','), 'letters 1', 'a dead letter keeps its task')
from task_stats() where task = 'c';

-- Reports.
select pg_temp.report('{"gone": {"a": {"dead": 1}}, "q": {"idle": {"dead": 0},
  "a": {"completed": 3.0, "retried": 1, "runs": 4, "run_seconds": 2, "max_run_seconds": 1}}}');
select pg_temp.go('10 min');
select pg_temp.report('{"q": {"a": {"dead": 1, "runs": 1, "run_seconds": 8, "max_run_seconds": 8}}}');
prepare reported as
select completed::int, failed::int, avg_run, max_run from task_stats('q', $1) where task = 'a';
select results_eq($$ execute reported('11 min') $$,
  $$ values (3, 2, interval '2 s', interval '8 s') $$, 'reports are summed');
select results_eq($$ execute reported('10 min') $$,
  $$ values (0, 1, interval '8 s', interval '8 s') $$, 'the period selects minutes');
select is_empty($$ select from task_stats() where task = 'idle' $$, 'zeros add no row');
select report_worker('w', '{q}', 'i', 1, counts => '{"q": {"completed": 7}}')
from generate_series(1, 2);
select is(completed, 7::bigint, 'a report without tasks counts once, as other jobs')
from task_stats('q') where task is null;
select report_worker('w', '{q}', counts => '{"q": {"completed": 1}}',
  options => '{"task_counts": {"q": {"b": {"completed": 1}}}}');
select is(sum(completed), 11::numeric, 'counts and task_counts are not added') from task_stats('q');

-- Limits.
select pg_temp.report(pg_temp.names(p, '{"completed": 1}')) from unnest('{a,b,a}'::text[]) p;
select pg_temp.report(jsonb_build_object('many', jsonb_build_object(repeat('x', 9000), '{"completed": 1}'::jsonb)));
select is(count(*), 201::bigint, 'a minute stores 200 names and the rest')
from task_minute where queue_id = (_find_queue('many')).id;
select is(completed, 101::bigint, 'the rest is summed') from task_stats('many') where task is null;
select pg_temp.go('11 min');
select pg_temp.report(pg_temp.names('c', '{"retried": 1}'));
select results_eq(
  $$ select count(task)::int, sum(completed)::int, sum(failed) filter (where task is not null)::int
     from task_stats('many') $$,
  $$ values (200, 451, 150) $$, 'the result names 200 tasks, first those that fail, and loses no job');
select drop_queue('many');
select create_queue('many');
select is_empty($$ select task_stats('many') $$, 'a new queue does not inherit figures');
select pg_temp.go('2 h');
select pg_temp.report('{"q": {"a": {"completed": 1}}}');
select is(count(*), 1::bigint, 'old minutes are deleted') from task_minute;

-- Invalid arguments.
select throws_ok(format('select pg_temp.report(%L)', c), '22023', null, c)
from unnest(array['[]', '{"q": 1}', '{"q": {"a": 1}}', '{"q": {"a": {"done": 1}}}',
  '{"q": {"a": {"dead": -1}}}']) c;
select throws_ok($$ select report_worker('w', '{}', options => '{"tasks": {}}') $$, 'JQ005');
select throws_ok($$ select report_worker('w', '{}', options => '1') $$, '22023');
select throws_ok(format('select task_stats(%s)', a), '22023', null, a)
from unnest(array[$$ period => '61 min' $$, $$ period => '90 s' $$, 'period => null', 'bound => 0']) a;
select throws_ok($$ select task_stats('nope') $$, 'JQ001');

select * from finish();
rollback;
