-- The option on_failure enqueues one follow-up job in the transaction in which a job dies.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(18);

select create_queue('q', keep_done => '0'), create_queue('alerts', keep_done => '0', policy => 'singleton');
create function pg_temp.put(payload text, hook jsonb) returns bigint language sql as $$
  select job_id
  from enqueue('q', to_jsonb(payload), options => jsonb_build_object('on_failure', hook))
$$;

select pg_temp.put('acked', '{"queue": "alerts"}');
select pg_temp.put('dies', '{"queue": "alerts", "priority": 3, "delay": "1 min",
  "options": {"retry_for": "1 hour", "keep_dead": "2 days", "max_run_time": "5 min"}}');
select pg_temp.take();
select is(pg_temp.settle('ack', 'acked'), 'acked', 'one job succeeds');
select is(pg_temp.settle('dead_letter', 'dies', ', ''declined'''), 'dead', 'and one dies');
select results_eq(
  $$ select priority::integer, run_at, payload from jobs where queue = 'alerts' $$,
  $$ values (3, _now() + '1 min', jsonb '{"failure": {"job_id": 2, "queue": "q", "task": null,
    "arguments": "dies", "reason": "failed", "error": "declined"}}') $$,
  'only that one gets a follow-up job');
select is(get_keep_dead(job_id), '2 days', 'which has its options') from jobs where queue = 'alerts';
select cmp_ok(max_attempts, '>', 10, 'and the attempts for its retry_for')
from jobs where queue = 'alerts';

select set_config('test.ahead', '2 min', true);
select from sweep();
select results_eq(
  'select job_id from failure_hook', array[2::bigint], 'a sweep keeps the option of a dead job');
select is(get_job_options(2) -> 'follow_up',
  '{"outcome": "enqueued", "queue": "alerts", "job_id": 3}', 'the job names its follow-up job');
select is(get_job_options(1), null, 'a job that is not stored has no options');
select from redrive('{2}');
select drop_queue('alerts', force => true);
select lives_ok('select dead_letter_job(2)', 'a job can die although the queue was dropped');
select set_config('test.ahead', '25 hours', true);
select from sweep();
select is(get_job_options(2) #>> '{follow_up,outcome}', 'lost', 'its follow-up job is lost');
select is((select subject from doctor() where finding = 'lost follow-up jobs'), 'queue "alerts"',
  'and doctor reports that');

select alike(pg_temp.error_of(format('select pg_temp.put(''x'', %L)', hook)), error, error)
from (
  values
    ('{"queue": "missing"}', 'JQ001 %'),
    ('{"priority": 1}', '22023 on_failure must be a JSON object with the name of a queue'),
    ('{"queue": "q", "delay": "soon"}', '22023 on_failure has an invalid value: %'),
    ('{"queue": "q", "priority": 40000}', '22023 the priority of on_failure is out of range'),
    ('{"queue": "q", "dedup_key": "k"}', 'JQ005 on_failure does not accept "dedup_key"'),
    ('{"queue": "q", "options": {"on_failure": {}}}', 'JQ005 % does not accept "on_failure"'),
    (jsonb_build_object('queue', repeat('q', 9000))::text, '22023 % must not exceed 8192 bytes')
) v (hook, error);

select * from finish();
rollback;
