-- report_schedules: dormancy, definitions that cannot apply, findings and invalid arguments.
-- tests/python/schema/test_schedule_situations.py has the ticks of whole deployments.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/no_catalog_checks.sql
select plan(33);
select create_queue('q'), create_queue('r');

-- One schedule for each letter. Every tick counts.
create function pg_temp.list(letters text, queue text default 'q') returns jsonb[]
language sql as $$
  select array(
    select jsonb_build_object('name', n, 'queue', queue, 'every', '1 min', 'misfire', 'all')
    from string_to_table(nullif(letters, ''), null) n)
$$;
create function pg_temp.start(
  worker text, letters text, queue text default 'q', every interval default '10 s')
returns void language sql as $$
  select count(*) from declare_schedules('default:app', pg_temp.list(letters, queue));
  select report_schedules(worker, '{q}', pg_temp.list(letters, queue), every => every);
$$;
create function pg_temp.stop(worker text) returns void language sql as $$
  select report_schedules(worker, '{q}', stopped => true)
$$;
-- Moves the clock. These workers keep reporting, in this order.
create function pg_temp.pass(duration interval, variadic workers text[] default '{}')
returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true);
  update schedule_report set silent_at = _now() + '35 s' where instance = any (workers);
  select report_schedules(w, '{q}') from unnest(workers) w;
$$;
-- Sweeps, and returns one letter for each new job.
create function pg_temp.fired() returns text language sql as $$
  select count(*) from sweep();
  with gone as (delete from job returning headers ->> 'schedule' as name)
  select coalesce(string_agg(name, '' order by name), '') from gone
$$;
create function pg_temp.dormant() returns text language sql as $$
  select coalesce(string_agg(name, '' order by name), '') from dormant_schedules
$$;
create function pg_temp.found() returns text language sql as $$
  select string_agg(finding, ', ') from doctor() where starts_with(subject, 'schedule "')
$$;
create function pg_temp.reset() returns void language sql as $$
  select count(unschedule(name)) from schedules;
  delete from schedule_report;
  select pg_temp.pass(date_trunc('minute', _now()) + '70 s' - _now());
$$;

-- Dormancy.
select pg_temp.reset(), pg_temp.start('old', 'abk'), pg_temp.start('new', 'k');
select pg_temp.stop('old'), pg_temp.pass('1 min', 'new');
select is(pg_temp.fired(), 'k', 'a removed schedule stops with its last worker');
select is(pg_temp.found(), 'dormant schedule, dormant schedule');
select is(next_run_at, null) from schedules where name = 'a';
select pause_schedule('a'), resume_schedule('a'), pg_temp.pass('2 min', 'new');
select is(pg_temp.fired(), 'kk', 'resuming does not end dormancy');
select report_schedules('new', '{q}', prune => true);
select is(pg_temp.dormant(), 'ab', 'prune is ignored');
select pause_schedule('k'), pause_schedule('a'), pg_temp.pass('29 days', 'new');
select is(pg_temp.fired() || pg_temp.dormant(), 'ab');
select pg_temp.pass('1 day', 'new'), pg_temp.fired();
select is(array(select name from schedules order by 1), '{a,k}',
  'a sweep deletes it after 30 days, unless it is paused');
select is(array(select schedule from schedule_definition order by 1), '{a,k}');

select pg_temp.reset(), pg_temp.start('old', 'ab'), pg_temp.start('new', ''), pg_temp.stop('old');
select pg_temp.pass('1 min', 'new'), pg_temp.fired();
select schedule('a', 'q', every => '1 min', misfire => 'all');
select schedule('c', 'q', every => '1 min'), declare_schedules('script', pg_temp.list('d'));
select pg_temp.pass('1 min', 'new');
select is(pg_temp.fired(), 'aacd', 'schedules from SQL need no worker');

select pg_temp.reset(), pg_temp.start('quiet', 'a', every => null), pg_temp.start('new', '');
select pg_temp.pass('23 h', 'new');
select is(pg_temp.dormant(), '', 'a worker without an interval is live for a day');
select pg_temp.pass('1 h', 'new');
select is(pg_temp.dormant(), 'a');

select pg_temp.reset(), pg_temp.start('w', 'ab'), pg_temp.start('w', 'b');
select is(pg_temp.dormant(), 'a', 'a worker can replace its list');

select pg_temp.reset(), pg_temp.start('old', 'a'), pg_temp.stop('old');
select report_schedules('unrelated', '{r*}', '{}');
select is(pg_temp.dormant(), '');
select report_schedules('pattern', '{q*}', '{}');
select is(pg_temp.dormant(), 'a', 'a pattern serves the queue');

-- A definition that was never declared.
select pg_temp.reset(), pg_temp.start('old', 'a');
select report_schedules('unknown', '{q}', pg_temp.list('az', 'r')), pg_temp.stop('old');
select pg_temp.pass('2 min', 'unknown');
select is(pg_temp.fired(), 'aa', 'it keeps the schedule firing');
select is(array(select name || queue from schedules), '{aq}', 'and changes nothing');

-- A definition that cannot be applied.
select pg_temp.reset(), pg_temp.start('old', 'a', 'r'), pg_temp.start('new', 'a');
select drop_queue('r');
select lives_ok($$ select pg_temp.stop('new') $$);
select pg_temp.pass('2 min', 'old');
select is(pg_temp.fired(), '', 'the withdrawn definition does not fire');
select alike(last_error, 'cannot apply the declared definition: no such queue%') from schedules;
select is(pg_temp.found(), 'schedule fails');
select create_queue('r'), pg_temp.pass('1 s', 'old');
select is(array[queue, last_error], '{r,null}', 'the next report applies it') from schedules;
select is(pg_temp.fired(), 'aa', 'no tick is lost');

-- Findings.
select pg_temp.reset(), pg_temp.start('old', 'a'), pg_temp.start('canary', 'a', 'r');
select pg_temp.pass('59 min', 'old', 'canary');
select is(pg_temp.found(), null);
select pg_temp.pass('1 min', 'old', 'canary');
select is(pg_temp.found(), 'conflicting schedule');
select pg_temp.stop('canary');
select is(pg_temp.found(), null);
select pg_temp.pass('1 s'), schedule('a', 'q', every => '1 h'), pg_temp.pass('1 s', 'old');
select is(pg_temp.found(), 'overwritten schedule');
select pg_temp.start('restarted', 'a');
select is(pg_temp.found(), null);

select is(report_schedules('absent', '{q}'), false);
select throws_ok($$ select report_schedules(null, '{q}') $$, '22023');
select throws_ok($$ select report_schedules('w', null) $$, '22023');
select throws_ok($$ select report_schedules('w', '{q}', '{1}') $$, '22023');
select throws_ok($$ select report_schedules('w', '{q}', stopped => null) $$, '22023');
select throws_ok($$ select report_schedules('w', '{q}', every => '2 h') $$, '22023');

select * from finish();
rollback;
