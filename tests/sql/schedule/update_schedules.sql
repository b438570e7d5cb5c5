-- An UPDATE of the view schedules is checked, and applies to the next tick.
begin;
set local search_path = pgq_sql, tap, public;
set local timezone = 'UTC';
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(17);

create function pg_temp.next_tick() returns text language sql as $$
  select to_char(next_run_at, 'HH24:MI') from schedules
$$;
select pg_temp.at('2030-01-07 12:00:10');
select create_queue('q');
select schedule('s', 'q', '0 13 * * *', payload => '"old"', options => '{"keep_done": "1 day"}');

update schedules set cron = '0 15 * * *';
select is(pg_temp.next_tick(), '15:00', 'a new cron expression moves the next tick');
update schedules set timezone = 'Europe/Berlin';
select is(pg_temp.next_tick(), '14:00', 'a new time zone moves it');
update schedules set cron = null, every = '10 minutes';
select is(pg_temp.next_tick(), '12:10', 'an interval replaces the cron expression');
update schedules set timezone = 'Asia/Tokyo';
select is(timezone, null, 'a schedule with an interval has no time zone') from schedules;

update schedules set paused = true;
select is(pg_temp.next_tick(), null, 'a paused schedule has no next tick');
select pg_temp.at('2030-01-07 12:25:00');
select sweep();
select is(pg_temp.states(), '', 'it enqueues no job');
update schedules set paused = false;
select is(pg_temp.next_tick(), '12:30', 'it resumes without the ticks of the pause');

update schedules set misfire = 'skip';
select is((select misfire_window from schedules), '2 minutes', 'skip gets its default window');
update schedules set misfire = 'all';
select is(misfire_window, null, 'another misfire removes that default') from schedules;

select throws_ok('update schedules set ' || change, '22023', null, 'rejected: ' || change)
from unnest(array[
  $$every = null, cron = 'often'$$,
  $$every = '0 s'$$,
  $$misfire_window = '0 s'$$,
  $$max_attempts = 0$$,
  $$group_key = ''$$]) change;

update schedules set name = 'renamed', payload = '"new"', max_attempts = 7;
select is(
  (select concat_ws(' ', schedule, name) from schedule_options), 'renamed keep_done',
  'a renamed schedule keeps its options');
select pg_temp.at('2030-01-07 12:30:00');
select sweep();
select is(pg_temp.states(), 'new:ready', 'the next job has the new payload');
select is((select max_attempts from jobs), 7, 'and the new number of attempts');

select * from finish();
rollback;
