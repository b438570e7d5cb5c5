-- The finding `schedule ahead of the clock`.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(8);

select create_queue('q');

-- Moves the clock.
create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true);
$$;
create function pg_temp.found(name text) returns text[] language sql as $$
  select array(
    select split_part(d.subject, '"', 2) from _schedule_findings() d
    where d.finding = name order by 1)
$$;

select pg_temp.pass(date_trunc('day', _now(), 'UTC') + '24 h 10 min' - _now());
select schedule('minutely', 'q', cron => '* * * * *'), schedule('daily', 'q', cron => '@daily');
select schedule('dropped', 'q', cron => '@hourly', misfire => 'skip');
select schedule('paused', 'q', every => '1 min'), schedule('secondly', 'q', every => '1 s');
select pg_temp.pass('8 h');
select count(*) from sweep();
select pause_schedule('paused'), schedule('it''s new', 'q', every => '1 h');
select is(pg_temp.found('schedule ahead of the clock'), '{}', 'a clock that only advances');
select pg_temp.pass('-30 s');
select is(pg_temp.found('schedule ahead of the clock'), '{}', 'a small correction');
select pg_temp.pass('-8 h');
select is(pg_temp.found('schedule ahead of the clock'), '{dropped,it''s new,minutely,secondly}',
  'each schedule that will omit a tick is reported');
select lives_ok(string_agg(split_part(hint, 'run: ', 2), ' '), 'the hints run')
from doctor() where finding = 'schedule ahead of the clock';
select is(pg_temp.found('schedule ahead of the clock'), '{}', 'the hints end the finding');
select pg_temp.pass('1 min');
select count(*) from sweep();
select is(last_run_at, date_trunc('minute', _now()), 'the schedule fires again')
from schedules where name = 'minutely';
select is(array_agg(name::text), '{paused}', 'the hints change no pause') from schedules where paused;
select resume_schedule('paused');
select is(pg_temp.found('schedule ahead of the clock'), '{paused}', 'a resumed schedule is reported');

select * from finish();
rollback;
