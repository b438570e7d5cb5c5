-- The findings `missing schedule` and `schedule ahead of the clock`.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(21);

select create_queue('q');

-- Moves the clock. The running workers keep reporting.
create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true);
  update worker_report set last_seen_at = _now(), silent_at = _now() + '35 s';
$$;
create function pg_temp.found(name text) returns text[] language sql as $$
  select array(
    select split_part(d.subject, '"', 2) from _schedule_findings() d
    where d.finding = name order by 1)
$$;
-- Starts a worker that declares one schedule for each letter.
create function pg_temp.start(worker text, letters text, application text default 'default:app')
returns void language sql as $$
  select count(*) from declare_schedules(application, array(
    select jsonb_build_object('name', n, 'queue', 'q', 'cron', '@daily')
    from string_to_table(letters, null) n), prune => true);
  select pg_temp.pass('1 s');
  select report_worker(worker, '{q}');
  select pg_temp.pass('20 s');
$$;
create function pg_temp.stop(worker text) returns void language sql as $$
  select report_worker(worker, '{q}', stopped => true)
$$;
-- A new release prunes the schedule b, and then an old worker starts.
create function pg_temp.refuse_old_worker() returns void language sql as $$
  delete from schedule; delete from schedule_owner;
  delete from schedule_declaration; delete from worker_report;
  select pg_temp.start('first', 'ab'), pg_temp.stop('first');
  select pg_temp.start('new', 'a'), pg_temp.start('old', 'ab');
$$;

select pg_temp.refuse_old_worker(), pg_temp.stop('new');
select is(pg_temp.found('missing schedule'), '{}', 'a rollout has an hour to replace the worker');
select pg_temp.start('other service', 'x'), pg_temp.stop('other service'), pg_temp.pass('1 h');
select is(pg_temp.found('missing schedule'), '{b}', 'a rollback is reported after that hour');
select pg_temp.pass('3 days');
select is(pg_temp.found('missing schedule'), '{b}', 'the finding lasts while the worker runs');
select is(pg_temp.found('refused schedules'), '{}', 'the refusal is reported only for a day');
select pg_temp.start('restarted', 'ab');
select is(pg_temp.found('missing schedule'), '{}', 'the start of a worker ends the finding');
select is((select count(*) from schedules where name = 'b'), 1::bigint, 'it restores the schedule');

select pg_temp.refuse_old_worker(), pg_temp.stop('new');
select pg_temp.start('second old', 'ab'), pg_temp.stop('second old'), pg_temp.pass('1 h');
select is(pg_temp.found('missing schedule'), '{b}', 'any refused worker raises the finding');
select pg_temp.stop('old');
select is(pg_temp.found('missing schedule'), '{}', 'stopped workers raise no finding');

select pg_temp.refuse_old_worker(), pg_temp.stop('old'), pg_temp.start('second new', 'a');
select pg_temp.stop('new'), pg_temp.pass('1 h');
select is(pg_temp.found('missing schedule'), '{}', 'a rollout that replaces workers in turn');

select pg_temp.refuse_old_worker(), pg_temp.stop('old');
select pg_temp.start('other application', 'x', 'billing'), pg_temp.pass('2 h');
select is(pg_temp.found('missing schedule'), '{}', 'a rollout that starts the new workers first');
select pg_temp.stop('new'), pg_temp.start('next release', 'ac');
select is(pg_temp.found('missing schedule'), '{}', 'the release after such a rollout');

select pg_temp.refuse_old_worker(), pg_temp.start('second new', 'a'), pg_temp.start('old', 'ab');
select pg_temp.stop('old'), pg_temp.stop('second new');
select pg_temp.start('other application', 'x', 'billing'), pg_temp.pass('2 h');
select is(pg_temp.found('missing schedule'), '{}', 'a rollout whose newest worker has stopped');
select report_worker('new', '{other}'), report_worker('old', '{other}');
select is(pg_temp.found('missing schedule'), '{b}', 'workers of other queues do not count');

delete from schedule;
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
