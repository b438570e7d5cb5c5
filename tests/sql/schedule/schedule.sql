-- Schedules: one job per tick, changes, pauses and errors.
begin;
set local search_path = pgq_sql, tap, public;
set local timezone = 'America/New_York';
\ir ../support/frozen_clock.sql
\ir ../support/notify.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(66);
select create_queue('q', keep_done => '0'), create_queue('other', keep_done => '0');

-- Deletes the jobs of a queue and returns their ticks in id order.
create function pg_temp.ticks(of text default 'q') returns text language sql as $$
  with gone as (
    delete from pgq_sql.job j using pgq_sql.queue q where q.version = j.settings and q.name = of
    returning j.id, j.headers)
  select string_agg(headers ->> 'tick', ' ' order by id) from gone
$$;
-- Sweeps and returns the number of jobs that schedules enqueued.
create function pg_temp.fired(n int default 1000) returns bigint language sql as
  $$ select count from pgq_sql.sweep(n) where task = 'fired' $$;

-- A new schedule waits for its next tick.
select pg_temp.at('2030-01-07 12:00:30Z');
select is(schedule('s', 'q', cron => '*/5 * * * *', payload => '{"a": 1}'), true,
  'a new schedule returns true');
select is(schedule('s', 'q', cron => '*/5 * * * *', payload => '{"a": 1}'), false,
  'an identical call returns false');
select is(pg_temp.fired(), 0::bigint, 'nothing is due');
select is(
  (select (next_run_at, last_run_at, last_job_id, paused)::text from schedules),
  ('2030-01-07 12:05Z'::timestamptz, null::timestamptz, null::bigint, false)::text,
  'the view shows the next run');
select is(next_run_at('q'), '2030-01-07 12:05Z', 'next_run_at includes the tick');
select is(next_run_at('other'), null, 'other queues are not affected');

-- A claim fires the schedules of its queue.
select pg_temp.at('2030-01-07 12:05:00.2Z');
select is_empty($$ select claim('other', 'w') $$,
  'a claim of another queue does not fire the tick');
select is(next_run_at('q'), '2030-01-07 12:05Z', 'the tick is still due');
select is(
  (select jsonb_build_array(payload, headers, attempt, max_attempts) from claim('q', 'w', 10)),
  '[{"a": 1}, {"schedule": "s", "tick": "2030-01-07T12:05:00Z"}, 1, 5]',
  'a claim fires the tick and returns its job, with the tick in UTC');
select is(pg_temp.fired(), 0::bigint, 'the tick fires once');
select is(
  (select (next_run_at, last_run_at, last_job_id = (select max(id) from job))::text from schedules),
  ('2030-01-07 12:10Z'::timestamptz, '2030-01-07 12:05Z'::timestamptz, true)::text,
  'the view shows the last run and its job');
select pg_temp.ticks();

-- A job may be enqueued up to 50 ms early.
select pg_temp.at('2030-01-07 12:09:59.96Z');
select is(pg_temp.fired(), 1::bigint, 'an imminent tick fires');
select is((select run_at from job), '2030-01-07 12:10Z', 'the job is due exactly at the tick');
select is(pg_temp.ticks(), '2030-01-07T12:10:00Z', 'the header has the tick');
select schedule('s', 'q', cron => '10,40 * * * *');
select is(
  (select next_run_at from schedules), '2030-01-07 12:40Z',
  'a new expression does not repeat the tick');

-- Notifications.
select pg_temp.notified();
select pg_temp.at('2030-01-07 12:40:01Z');
select pg_temp.fired();
select is(pg_temp.notified(), 'q', 'a tick notifies idle consumers');
select schedule('soon', 'other', every => '30 s');
select is(pg_temp.notified(), 'other', 'a new schedule that is due soon notifies');
select schedule('soon', 'other', every => '1 day');
select is(pg_temp.notified(), '', 'a schedule that is due later does not notify');
select pg_temp.ticks();

-- Setting the clock back repeats no tick.
select pg_temp.at('2030-01-07 11:00Z');
select is(pg_temp.fired(), 0::bigint, 'nothing fires an hour earlier');
select schedule('s', 'q', cron => '*/20 * * * *');
select is(
  (select next_run_at from schedules where name = 's'), '2030-01-07 13:00Z',
  'a new expression continues after the last run');

-- All options of a job.
select pg_temp.at('2030-01-07 13:00:01Z');
select schedule('s', 'q', every => '1 h', priority => 7, max_attempts => 2,
  visibility_timeout => '1 min', expires_in => '2 min', retry_backoff => 'fixed', retry_factor => 3,
  retry_delay => '1 s', retry_max_delay => '2 s', retry_jitter => '[1,1]',
  group_key => 'g', dedup_key => 'k', headers => '{"trace": 1, "tick": "mine"}', payload => 'null');
select is(pg_temp.fired(), 1::bigint, 'a due tick survives a change of all options');
select is(
  (select to_jsonb(j) - '{job_id,enqueued_at,run_at,expires_at,progress,redrives,token}'::text[]
   from jobs j where priority = 7),
  '{"queue": "q", "state": "ready", "priority": 7, "attempt": 0, "max_attempts": 2, "worker": null,
    "lease_until": null, "last_error": null, "visibility_timeout": "00:01:00",
    "retry_backoff": "fixed", "retry_factor": 3, "retry_delay": "00:00:01",
    "retry_max_delay": "00:00:02", "retry_jitter": "[1,1]", "keep_done": "00:00:00",
    "group_key": "g", "dedup_key": "k", "parent_id": null, "waits_for": null, "payload": null,
    "headers": {"trace": 1, "schedule": "s", "tick": "2030-01-07T13:00:00Z"}}',
  'the job has every option; the tick header overrides the caller''s');
select is((select expires_at - run_at from jobs where priority = 7), '2 min',
  'the job has the expiry');
select is(
  schedule('s', 'q', every => '60 min', priority => 7, max_attempts => 2,
    visibility_timeout => '60 s', expires_in => '2 min', retry_backoff => 'fixed',
    retry_factor => 3, retry_delay => '1 s', retry_max_delay => '2 s', retry_jitter => '[1.0,1]',
    group_key => 'g', dedup_key => 'k',
    headers => '{"tick": "mine", "trace": 1}', payload => 'null'),
  false, 'equivalent values are no change');
select is(schedule('s', 'q', every => '1 h'), true, 'omitting options is a change');
select is((select (priority, max_attempts, payload)::text from schedules where name = 's'),
  '(0,,{})', 'omitted options return to their defaults');
select pg_temp.ticks();

-- A pause survives a change, and ticks during it do not count as missed.
select is(pause_schedule('s'), true, 'the schedule is paused');
select is(pause_schedule('s'), false, 'a second pause returns false');
select pg_temp.at('2030-01-07 15:30Z');
select is(schedule('s', 'q', every => '2 h', misfire => 'all'), true,
  'a paused schedule can be changed');
select is(pg_temp.fired(), 0::bigint, 'no tick fires during the pause');
select is(next_run_at('q'), null, 'next_run_at ignores a paused schedule');
select is(next_run_at, null, 'the view shows no next run') from schedules where name = 's';
select is(resume_schedule('s'), true, 'the schedule is resumed');
select is(resume_schedule('s'), false, 'a second resume returns false');
select is(pg_temp.fired(), 0::bigint, 'ticks during the pause are dropped');
select is(next_run_at('q'), '2030-01-07 16:00Z', 'the next tick is scheduled');

-- Schedules still fire in a paused queue.
select pause_queue('q');
select pg_temp.at('2030-01-07 16:00:01Z');
select is(next_run_at('q'), null, 'next_run_at is null for a paused queue');
select is_empty($$ select claim('q', 'w') $$, 'a claim returns nothing');
select is(pg_temp.ticks(), '2030-01-07T16:00:00Z', 'the claim still fires the tick');
select resume_queue('q');

-- An error is recorded and does not stop other schedules.
select create_queue('going', keep_done => '0');
select schedule('lost', 'going', every => '1 h');
select schedule('big', 'q', every => '1 h', payload => to_jsonb(repeat('x', 1000)));
select drop_queue('going');
select is(
  (select detail from doctor() where finding = 'schedule fails'), 'no such queue: queue "going"',
  'doctor reports a missing queue before the tick');
select alter_queue('q', max_payload => 500);
select pg_temp.at('2030-01-07 18:00:01Z');
select is(pg_temp.fired(), 1::bigint, 'the valid schedule fires');
select is(pg_temp.ticks(), '2030-01-07T18:00:00Z', 'its job exists');
select is(
  (select jsonb_object_agg(name, last_error) from schedules where next_run_at < _now()),
  '{"big": "payload is too large: 1002 bytes as JSON text, queue \"q\" accepts 500",
    "lost": "no such queue: queue \"going\""}',
  'failed schedules record their errors and stay due');
select set_eq(
  $$ select subject, detail from doctor() where finding = 'schedule fails' $$,
  $$ select format('schedule "%s"', name), last_error
    from schedules where last_error is not null $$,
  'doctor reports the errors');
select alter_queue('q', reset => '{max_payload}');
select create_queue('going', keep_done => '0');
select is(pg_temp.fired(), 0::bigint, 'a failed tick is not retried immediately');
select pg_temp.at('2030-01-07 18:01:02Z');
select is(pg_temp.fired(), 2::bigint, 'it is retried after a minute');
select is(pg_temp.ticks('going'), '2030-01-07T18:00:00Z', 'a recreated queue receives the tick');
select is_empty($$ select from schedules where last_error is not null $$, 'last_error is cleared');
select is_empty($$ select from doctor() where finding ~ 'schedule' $$, 'doctor reports nothing');
select pg_temp.at('2030-01-07 19:03Z');
select is(
  (select count(*) from doctor() where finding = 'nobody makes the jobs of schedules'), 2::bigint,
  'doctor reports overdue ticks');

-- unschedule.
select is(unschedule('big'), true, 'a schedule is deleted');
select is(unschedule('big'), false, 'a second call returns false');
select is(unschedule('lost'), true, 'a schedule of a recreated queue is deleted');

-- Invalid arguments.
select is(pg_temp.error_of('select ' || call), expected, call)
from (values
  ('schedule(''x'', ''nowhere'', ''@daily'')', 'JQ001 no such queue: queue "nowhere"'),
  ('schedule(''x'', ''q'')', '22023 either cron or every must be given'),
  ('schedule(null, ''q'', ''@daily'')', '22023 name must have 1 to 200 bytes: 0 bytes'),
  ('schedule(''x'', ''q'', ''0 0 30 2 *'')',
    '22023 the schedule would never run: cron "0 0 30 2 *"'),
  ('schedule(''x'', ''q'', ''@daily'', misfire => ''two'')',
    '22023 unknown misfire: misfire = "two"'),
  ('schedule(''x'', ''q'', ''@daily'', misfire_window => ''0'')',
    '22023 misfire_window must be at least one second: misfire_window = 00:00:00'),
  ('schedule(''x'', ''q'', ''@daily'', overlap => ''no'')',
    '22023 unknown overlap: overlap = "no"'),
  ('schedule(''x'', ''q'', ''@daily'', headers => ''[]'')',
    '22023 headers must be a JSON object'),
  ('schedule(''x'', ''q'', ''@daily'', options => ''{"x": 1}'')',
    'JQ005 unknown option: option "x"'),
  ('pause_schedule(''x'')', '22023 no such schedule: schedule "x"'),
  ('resume_schedule(null)', '22023 no such schedule: schedule ""'),
  ('unschedule(null)', '22023 name must not be null')
) v (call, expected);
select is((select count(*) from schedules), 2::bigint, 'failed calls create no schedule');

select * from finish();
rollback;
