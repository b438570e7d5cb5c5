-- schedule: rows that make jobs at their ticks, once for each; what they are, and how they change.
begin;
set local search_path = pgq_sql, tap, public;
set local timezone = 'America/New_York';
\ir support/clock.sql
\ir support/wake.sql
select plan(66);
select create_queue('q'), create_queue('other');

-- The clock stands at an instant, but for the milliseconds that a test takes.
create function pg_temp.at(instant text) returns void language sql as $$
  select set_config('test.ahead', (instant::timestamptz - clock_timestamp())::text, true)
$$;
-- Which ticks have jobs, in the order of their ids; they go.
create function pg_temp.ticks(of text default 'q') returns text language sql as $$
  with gone as (
    delete from pgq_sql.job j using pgq_sql.queue q where q.version = j.settings and q.name = of
    returning j.id, j.headers)
  select string_agg(headers ->> 'tick', ' ' order by id) from gone
$$;
-- What a sweep made.
create function pg_temp.fired(n int default 1000) returns bigint language sql as
  $$ select count from pgq_sql.sweep(n) where task = 'fired' $$;

-- A new schedule waits for its next tick; a call that changes nothing says so.
select pg_temp.at('2030-01-07 12:00:30Z');
select is(schedule('s', 'q', cron => '*/5 * * * *', payload => '{"a": 1}'), true, 'a new one');
select is(schedule('s', 'q', cron => '*/5 * * * *', payload => '{"a": 1}'), false, 'the same');
select is(pg_temp.fired(), 0::bigint, 'nothing is due');
select is(
  (select (next_run_at, last_run_at, last_job_id, paused)::text from schedules),
  ('2030-01-07 12:05Z'::timestamptz, null::timestamptz, null::bigint, false)::text,
  'the view tells the next run');
select is(next_run_at('q'), '2030-01-07 12:05Z', 'so does next_run_at, for who sleeps');
select is(next_run_at('other'), null, 'not of another queue');

-- The tick has a job, by a claim of the queue.
select pg_temp.at('2030-01-07 12:05:00.2Z');
select is_empty($$ select claim('other', 'w') $$, 'claims of another queue do not make it');
select is(next_run_at('q'), '2030-01-07 12:05Z', 'it is due');
select is(
  (select jsonb_build_array(payload, headers, attempt, max_attempts) from claim('q', 'w', 10)),
  '[{"a": 1}, {"schedule": "s", "tick": "2030-01-07T12:05:00Z"}, 1, 5]',
  'a claim of its queue makes it and takes it; it knows its tick, in UTC');
select is(pg_temp.fired(), 0::bigint, 'once');
select is(
  (select (next_run_at, last_run_at, last_job_id = (select max(id) from job))::text from schedules),
  ('2030-01-07 12:10Z'::timestamptz, '2030-01-07 12:05Z'::timestamptz, true)::text,
  'the view tells the last run and its job');
select pg_temp.ticks();

-- Made up to 50 ms before it, and due on the instant.
select pg_temp.at('2030-01-07 12:09:59.96Z');
select is(pg_temp.fired(), 1::bigint, 'a tick that comes before the next look has its job');
select is((select run_at from job), '2030-01-07 12:10Z', 'which is due on the instant');
select is(pg_temp.ticks(), '2030-01-07T12:10:00Z', 'as is its tick');
select schedule('s', 'q', cron => '10,40 * * * *');
select is(
  (select next_run_at from schedules), '2030-01-07 12:40Z', 'new times do not bring it again');

-- Idle consumers are woken.
select pg_temp.woken();
select pg_temp.at('2030-01-07 12:40:01Z');
select pg_temp.fired();
select is(pg_temp.woken(), 'q', 'a tick wakes idle consumers');
select schedule('soon', 'other', every => '30 s');
select is(pg_temp.woken(), 'other', 'so does a new schedule that is due soon');
select schedule('soon', 'other', every => '1 day');
select is(pg_temp.woken(), '', 'not one that is due much later');
select pg_temp.ticks();

-- A clock that is set back brings nothing again.
select pg_temp.at('2030-01-07 11:00Z');
select is(pg_temp.fired(), 0::bigint, 'an hour back: nothing');
select schedule('s', 'q', cron => '*/20 * * * *');
select is(
  (select next_run_at from schedules where name = 's'), '2030-01-07 13:00Z',
  'new times go on after the last run, too');

-- All options of a job.
select pg_temp.at('2030-01-07 13:00:01Z');
select schedule('s', 'q', every => '1 h', priority => 7, max_attempts => 2,
  visibility_timeout => '1 min', expires_in => '2 min', retry_backoff => 'fixed', retry_factor => 3,
  retry_delay => '1 s', retry_max_delay => '2 s', retry_jitter => '[1,1]',
  group_key => 'g', dedup_key => 'k', headers => '{"trace": 1, "tick": "mine"}', payload => 'null');
select is(pg_temp.fired(), 1::bigint, 'a tick that was due stays due when all is changed');
select is(
  (select to_jsonb(j) - '{job_id,enqueued_at,run_at,expires_at,progress,redrives,token}'::text[]
   from jobs j where priority = 7),
  '{"queue": "q", "state": "ready", "priority": 7, "attempt": 0, "max_attempts": 2, "worker": null,
    "lease_until": null, "last_error": null, "visibility_timeout": "00:01:00",
    "retry_backoff": "fixed", "retry_factor": 3, "retry_delay": "00:00:01",
    "retry_max_delay": "00:00:02", "retry_jitter": "[1,1]", "keep_done": "00:00:00",
    "group_key": "g", "dedup_key": "k", "parent_id": null, "waits_for": null, "payload": null,
    "headers": {"trace": 1, "schedule": "s", "tick": "2030-01-07T13:00:00Z"}}',
  'its job has every option, and the tick''s own header');
select is((select expires_at - run_at from jobs where priority = 7), '2 min', 'and its expiry');
select is(
  schedule('s', 'q', every => '60 min', priority => 7, max_attempts => 2,
    visibility_timeout => '60 s', expires_in => '2 min', retry_backoff => 'fixed',
    retry_factor => 3, retry_delay => '1 s', retry_max_delay => '2 s', retry_jitter => '[1.0,1]',
    group_key => 'g', dedup_key => 'k',
    headers => '{"tick": "mine", "trace": 1}', payload => 'null'),
  false, 'the same in other words is the same');
select is(schedule('s', 'q', every => '1 h'), true, 'what is left out goes back to its default');
select is((select (priority, max_attempts, payload)::text from schedules where name = 's'),
  '(0,,{})', 'so it did');
select pg_temp.ticks();

-- A pause holds, also through a new version; what fell into it was not missed.
select is(pause_schedule('s'), true, 'paused');
select is(pause_schedule('s'), false, 'it was already');
select pg_temp.at('2030-01-07 15:30Z');
select is(schedule('s', 'q', every => '2 h', misfire => 'all'), true, 'changed meanwhile');
select is(pg_temp.fired(), 0::bigint, 'no tick in a pause');
select is(next_run_at('q'), null, 'nor does anybody wait for one');
select is((select next_run_at from schedules where name = 's'), null, 'the view knows none');
select is(resume_schedule('s'), true, 'resumed');
select is(resume_schedule('s'), false, 'it was already');
select is(pg_temp.fired(), 0::bigint, 'what fell into the pause does not come');
select is(next_run_at('q'), '2030-01-07 16:00Z', 'the next tick does');

-- A paused queue has ticks: its jobs wait.
select pause_queue('q');
select pg_temp.at('2030-01-07 16:00:01Z');
select is(next_run_at('q'), null, 'nobody waits for a paused queue');
select is_empty($$ select claim('q', 'w') $$, 'its claims give nothing');
select is(pg_temp.ticks(), '2030-01-07T16:00:00Z', 'but make the tick''s job');
select resume_queue('q');

-- What goes wrong is written down, and stops no other.
select create_queue('going');
select schedule('lost', 'going', every => '1 h');
select schedule('big', 'q', every => '1 h', payload => to_jsonb(repeat('x', 1000)));
select drop_queue('going');
select is(
  (select detail from doctor() where finding = 'schedule fails'), 'no such queue: queue "going"',
  'doctor knows before the tick');
select alter_queue('q', max_payload => 500);
select pg_temp.at('2030-01-07 18:00:01Z');
select is(pg_temp.fired(), 1::bigint, 'the third has its job');
select is(pg_temp.ticks(), '2030-01-07T18:00:00Z', 'it has');
select is(
  (select jsonb_object_agg(name, last_error) from schedules where next_run_at < _now()),
  '{"big": "payload is too large: 1002 bytes as JSON text, queue \"q\" accepts 500",
    "lost": "no such queue: queue \"going\""}',
  'the others say why not, and wait');
select set_eq(
  $$ select subject, detail from doctor() where finding = 'schedule fails' $$,
  $$ select format('schedule "%s"', name), last_error
    from schedules where last_error is not null $$,
  'doctor says so too');
select alter_queue('q', reset => '{max_payload}');
select create_queue('going');
select is(pg_temp.fired(), 0::bigint, 'it is not tried all the time');
select pg_temp.at('2030-01-07 18:01:02Z');
select is(pg_temp.fired(), 2::bigint, 'but each minute, until it can');
select is(pg_temp.ticks('going'), '2030-01-07T18:00:00Z', 'a queue that is back has its tick');
select is_empty($$ select from schedules where last_error is not null $$, 'and all is well');
select is_empty($$ select from doctor() where finding ~ 'schedule' $$, 'for doctor, too');
select pg_temp.at('2030-01-07 19:03Z');
select is(
  (select count(*) from doctor() where finding = 'nobody makes the jobs of schedules'), 2::bigint,
  'doctor tells of ticks that nobody looks after');

-- Removed.
select is(unschedule('big'), true, 'removed');
select is(unschedule('big'), false, 'there is none');
select is(unschedule('lost'), true, 'with its queue there or not');

-- Refused.
create function pg_temp.refused(call text) returns text language plpgsql as $$
declare
  detail text;
begin
  execute 'select pgq_sql.' || call;
  return 'accepted';
exception when others then
  get stacked diagnostics detail = pg_exception_detail;
  return concat_ws(' ', sqlstate, concat_ws(': ', sqlerrm, nullif(detail, '')));
end $$;
select is(pg_temp.refused(call), told, call)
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
) v (call, told);
select is((select count(*) from schedules), 2::bigint, 'nothing came of it');

select * from finish();
rollback;
