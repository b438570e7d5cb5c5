-- misfire, misfire_window and overlap: missed ticks, and ticks during an unfinished job.
begin;
set local search_path = pgq_sql, tap, public;
set local timezone = 'UTC';
\ir ../support/frozen_clock.sql
select plan(30);
select create_queue('q');

-- Sweeps, then deletes all jobs and returns their ticks in id order.
create function pg_temp.swept(n int default 1000) returns text language plpgsql as $$
declare
  made text;
begin
  perform pgq_sql.sweep(n);
  with gone as (delete from pgq_sql.job returning id, headers)
  select string_agg(to_char((headers ->> 'tick')::timestamptz, 'HH24:MI'), ' ' order by id)
  into made from gone;
  return made;
end $$;

-- Creates a schedule at 12:00 and first sweeps at the time `back`.
create function pg_temp.missed(arguments text, back text default '12:34:30') returns text
language plpgsql as $$
begin
  perform pg_temp.at('2030-01-07 12:00:10');
  execute format('select pgq_sql.schedule(%L, %L, %s)', 's', 'q', arguments);
  perform pg_temp.at('2030-01-07 ' || back);
  return pg_temp.swept();
end $$;
select is(pg_temp.missed('''*/10 * * * *'''), '12:30',
  'by default only the latest missed tick runs');
select is((select next_run_at from schedules), '2030-01-07 12:40Z', 'the schedule advances');
select is((select last_run_at from schedules), '2030-01-07 12:30Z', 'last_run_at is that tick');
select is(pg_temp.swept(), null, 'the tick runs once');
select unschedule('s');
select is(
  pg_temp.missed('''*/10 * * * *'', misfire => ''all'''), '12:10 12:20 12:30',
  'all: every tick runs in order');
select unschedule('s');
select is(pg_temp.missed('''*/10 * * * *'', misfire => ''skip'''), null,
  'skip: no missed tick runs');
select is((select next_run_at from schedules), '2030-01-07 12:40Z', 'skip: the schedule advances');
select unschedule('s');
select is(
  pg_temp.missed('''*/10 * * * *'', misfire => ''skip''', '12:31:30'), '12:30',
  'skip: a tick less than two minutes late runs');
select unschedule('s');
select is(
  pg_temp.missed('''*/10 * * * *'', misfire => ''all'', misfire_window => ''20 min'''),
  '12:20 12:30', 'only ticks within misfire_window run');
select unschedule('s');
select is(
  pg_temp.missed('''*/10 * * * *'', misfire_window => ''4 min'''), null,
  'a tick outside the window is dropped');
select is(last_run_at, null, 'last_run_at stays null') from schedules;
select unschedule('s');
select is(
  pg_temp.missed('''*/10 * * * *'', misfire_window => ''270 s''', '12:34:29'), '12:30',
  'a tick just inside the window runs');
select unschedule('s');
select is(
  pg_temp.missed('every => ''7 min''', '12:34:30'), '12:30', 'misfire also applies to intervals');
select unschedule('s');

-- A long outage.
select pg_temp.at('2030-01-07 12:00:10');
select schedule('s', 'q', '* * * * *');
select pg_temp.at('2031-03-09 08:15:16');
select is(pg_temp.swept(), '08:15', 'only the latest of half a million ticks runs');
select unschedule('s');

-- Catching up is bounded, ordered and free of duplicates.
select pg_temp.at('2030-01-07 12:00:10');
select schedule('s', 'q', '* * * * *', misfire => 'all');
select schedule('t', 'q', '*/2 * * * *', misfire => 'all');
select pg_temp.at('2030-01-07 12:05:10');
select is(pg_temp.swept(3), '12:01 12:02 12:03', 'a sweep enqueues at most n jobs');
select is(pg_temp.swept(3), '12:02 12:04 12:04', 'the most overdue schedule goes first');
select is(pg_temp.swept(3), '12:05', 'the next sweep enqueues the rest');
select is(pg_temp.swept(3), null, 'no tick is repeated');
select unschedule('t');

-- Changing a schedule keeps an overdue tick.
select pg_temp.at('2030-01-07 12:06:30');
select schedule('s', 'q', '* * * * *', payload => '1');
select is(pg_temp.swept(), '12:06', 'the tick survives a new payload');
select pg_temp.at('2030-01-07 12:07:30');
select schedule('s', 'q', '*/1 * * * *', payload => '1');
select is(pg_temp.swept(), '12:07', 'the tick survives a new expression');
select unschedule('s');

-- Overlap.
select pg_temp.at('2030-01-07 12:00:10');
select schedule('s', 'q', every => '1 min', overlap => 'skip', misfire => 'all');
select pg_temp.at('2030-01-07 12:03:10');
select sweep();
select is((select count(*) from jobs), 1::bigint, 'no second job while the first is not finished');
select results_eq(
  $$ select last_run_at, last_skip_at, next_run_at from schedules $$,
  $$ values (timestamptz '2030-01-07 12:01Z', timestamptz '2030-01-07 12:03Z',
    timestamptz '2030-01-07 12:04Z') $$,
  'the view shows the skipped ticks');
select pg_temp.at('2030-01-07 12:04:10');
select is((select count(*) from claim('q', 'w', 10)), 1::bigint, 'the job is claimed');
select pg_temp.at('2030-01-07 12:04:20');
select ack(job_id, token) from jobs;
select pg_temp.at('2030-01-07 12:05:10');
select is(pg_temp.swept(), '12:05', 'the next tick runs after the job ends');
select schedule('s', 'q', every => '1 min', overlap => 'allow');
select pg_temp.at('2030-01-07 12:06:10');
select sweep();
select pg_temp.at('2030-01-07 12:07:10');
select sweep();
select is((select count(*) from jobs), 2::bigint, 'allow: jobs overlap');
select is((select min(priority) from jobs), 0, 'the jobs have the default priority');

select schedule('s', 'q', every => '1 min', overlap => 'skip', misfire => 'all');
select pg_temp.at('2031-01-07 12:07:10');
select sweep();
select is(
  (select last_skip_at from schedules), '2031-01-07 12:07Z',
  'a year of ticks is skipped in one sweep');
select pg_temp.at('2030-01-07 12:07:10');
select unschedule('s');

-- A held dedup key or a queue policy also skips a tick.
select create_queue('one', policy => 'exclusive');
select schedule('s', 'q', every => '1 min', dedup_key => 'k');
select schedule('t', 'one', every => '1 min');
select enqueue('q', dedup_key => 'k'), enqueue('one');
select pg_temp.at('2030-01-07 12:08:10');
select is((select count from sweep() where task = 'fired'), 0::bigint, 'no duplicate is enqueued');
select results_eq(
  $$ select last_skip_at, last_job_id, last_error from schedules order by name $$,
  $$ values (timestamptz '2030-01-07 12:08Z', null::bigint, null::text),
    ('2030-01-07 12:08Z', null, null) $$,
  'the view shows the skipped ticks');
select count(*) from (select pop('q', 9), pop('one', 9)) p;
select pg_temp.at('2030-01-07 12:09:10');
select is((select count from sweep() where task = 'fired'), 2::bigint,
  'ticks run once the keys are free');

select * from finish();
rollback;
