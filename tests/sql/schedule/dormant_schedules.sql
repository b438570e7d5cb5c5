-- Schedules that workers no longer declare.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(41);
select create_queue('q'), create_queue('r');

-- One schedule of the queue q for each letter. Every tick counts.
create function pg_temp.list(letters text, payload integer default 0) returns jsonb[]
language sql as $$
  select array(
    select jsonb_build_object(
      'name', n, 'queue', 'q', 'every', '1 min', 'misfire', 'all', 'payload', payload)
    from string_to_table(nullif(letters, ''), null) n)
$$;
create function pg_temp.start(
  worker text, letters text, queues text[] default '{q}', app text default 'default:app',
  prune boolean default false, every interval default '10 s', payload integer default 0)
returns void language sql as $$
  select count(*) from declare_schedules(app, pg_temp.list(letters, payload));
  select report_schedules(worker, queues, pg_temp.list(letters, payload), app, prune, every => every);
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
  select string_agg(finding, ', ') from _schedule_findings()
$$;
create function pg_temp.reset() returns void language sql as $$
  select count(unschedule(name)) from schedules;
  delete from schedule_report; delete from worker_report; delete from schedule_declaration;
  select pg_temp.pass(date_trunc('minute', _now()) + '70 s' - _now());
$$;

select pg_temp.reset(), pg_temp.start('old', 'ak'), pg_temp.start('new', 'bk');
select pg_temp.pass('1 min', 'old', 'new');
select is(pg_temp.fired(), 'abk', 'both names fire during a rollout');
select pg_temp.stop('old'), pg_temp.pass('1 min');
select is(pg_temp.fired(), 'bk', 'a renamed schedule stops with its last worker');
select is(pg_temp.found(), 'dormant schedule');
select is(next_run_at, null) from schedules where name = 'a';
select pause_schedule('a'), resume_schedule('a'), pg_temp.pass('5 min', 'new');
select is(pg_temp.fired(), 'bbbbbkkkkk', 'resuming does not revive it');
select pg_temp.start('rollback', 'ak'), pg_temp.stop('new'), pg_temp.pass('1 min', 'rollback');
select is(pg_temp.fired(), 'ak', 'a rollback revives it without its dormant ticks');
select pause_schedule('k'), pause_schedule('a'), pg_temp.pass('29 days', 'rollback');
select is(pg_temp.fired() || pg_temp.dormant(), 'b');
select pg_temp.pass('1 day', 'rollback'), pg_temp.fired();
select is(array(select name from schedules order by 1), '{a,k}', 'a sweep deletes it after 30 days');

select pg_temp.reset(), pg_temp.start('old', 'a'), pg_temp.pass('1 s'), pg_temp.start('new', 'b');
select pg_temp.stop('old'), pg_temp.pass('1 min', 'new');
select pg_temp.start('rollback', 'a');
select is(pg_temp.fired(), 'b', 'a quick rollback does not repeat a tick under the old name');

select pg_temp.reset(), pg_temp.start('own', 'a'), pg_temp.pass('45 s', 'own');
select pg_temp.start('namesake', 'b'), pg_temp.stop('own'), pg_temp.pass('8 s', 'namesake');
select pg_temp.fired(), pg_temp.start('restarted', 'a');
select is(pg_temp.fired(), 'a', 'a quick restart beside a new service of that name loses no tick');

select pg_temp.reset(), pg_temp.start('old', 'a'), pg_temp.stop('old'), pg_temp.pass('2 min');
select is(pg_temp.fired(), 'aa', 'a queue without workers ticks');
select pg_temp.pass('1 min'), pg_temp.start('new', 'b');
select is(pg_temp.fired(), '', 'the next release does not fire the overdue tick');

select pg_temp.reset(), pg_temp.start('other', ''), pg_temp.start('own', 'a', '{r}');
select pg_temp.stop('own'), pg_temp.pass('2 min', 'other');
select is(pg_temp.fired(), 'aa', 'a stopped service ticks for the queue of another');

select pg_temp.reset(), pg_temp.start('other', ''), pg_temp.start('own', 'a'), pg_temp.stop('own');
select pg_temp.pass('3 min', 'other'), pg_temp.fired(), pg_temp.start('restarted', 'a');
select is(pg_temp.fired(), 'aaa', 'a restart loses no tick');
select pg_temp.pass('7 min', 'other'), pg_temp.fired(), pg_temp.start('after crash', 'a');
select is(pg_temp.fired(), 'aaaaaaa', 'a crash loses no tick');
select pg_temp.pass('2 h'), report_schedules('other', '{q}', prune => true), pg_temp.fired();
select report_schedules('after crash', '{q}');
select is(length(pg_temp.fired()), 120, 'an outage loses no tick, even with pruning');

select pg_temp.reset(), pg_temp.start('old', 'a', app => 'shop');
select pg_temp.start('new', 'b', app => 'shop');
select is(outcome, 'undeclared', 'a schedule that a worker declares is not pruned')
from declare_schedules('shop', pg_temp.list('b'), prune => true) where name = 'a';
select report_schedules('new', '{q}'), pg_temp.stop('old'), pg_temp.pass('2 min', 'new');
select pg_temp.start('refused', 'a', app => 'shop');
select is(pg_temp.dormant() || pg_temp.fired(), 'bb', 'a refused rollback revives and skips too');
select is(array(select name || ' ' || outcome from declare_schedules('shop', pg_temp.list('a'))),
  '{a unchanged}', 'such a rollback is not told to use force');
select pg_temp.stop('refused'), report_schedules('new', '{q}', prune => true);
select is(array(select name from schedules), '{b}', 'pruning deletes a dormant schedule');
select pg_temp.start('refused again', 'a', app => 'shop');
select is(array(select name from schedules order by 1), '{a,b}', 'a refused rollback creates it');

select pg_temp.reset(), pg_temp.start('old', 'ab'), pg_temp.start('new', ''), pg_temp.stop('old');
select schedule('a', 'q', every => '1 min', misfire => 'all', payload => '0');
select schedule('c', 'q', every => '1 min'), declare_schedules('script', pg_temp.list('d'));
select pg_temp.pass('1 min', 'new');
select is(pg_temp.fired(), 'acd', 'schedules from SQL are exempt');

select pg_temp.reset(), pg_temp.start('quiet', 'a', every => null), pg_temp.start('old', 'a');
select pg_temp.start('new', ''), pg_temp.stop('old'), pg_temp.pass('2 h', 'new');
select is(pg_temp.dormant(), '', 'a worker without reports keeps its schedules');
select pg_temp.stop('quiet');
select is(pg_temp.dormant(), 'a');

-- The next release has no queue r.
select pg_temp.reset(), pg_temp.start('old', 'a', '{q,r}'), pg_temp.pass('1 s');
select pg_temp.start('new', 'b'), pg_temp.stop('old'), pg_temp.pass('1 min', 'new');
select is(pg_temp.fired(), 'b', 'a renamed schedule stops although a queue was removed');

select pg_temp.reset(), pg_temp.start('old', 'a'), pg_temp.stop('old'), pg_temp.pass('1 s');
select pg_temp.start('new', 'b', '{q,r}'), pg_temp.stop('new'), pg_temp.pass('1 s');
select pg_temp.start('rollback', 'a'), pg_temp.pass('1 min', 'rollback');
select is(pg_temp.fired(), 'a', 'so does the new name if a rollback removes a queue');

select pg_temp.reset(), pg_temp.start('old', 'a', '{r}', 'shop'), pg_temp.stop('old');
select pg_temp.start('new', '', app => 'shop'), pg_temp.pass('1 min', 'new');
select is(pg_temp.fired(), '', 'so does a schedule that a named application has removed');

select pg_temp.reset(), pg_temp.start('own', 'a', '{r}'), pg_temp.stop('own'), pg_temp.pass('1 s');
select pg_temp.start('namesake', 'b'), pg_temp.pass('1 min', 'namesake');
select is(pg_temp.fired(), 'ab', 'the service that has the queue is no successor');

select pg_temp.reset(), pg_temp.start('own', 'a', '{q,r}'), pg_temp.stop('own');
select pg_temp.pass('1 s'), pg_temp.start('namesake', ''), pg_temp.start('crm', 'b', app => 'crm');
select pg_temp.pass('1 min', 'namesake', 'crm');
select is(pg_temp.fired(), 'ab', 'nor is a service that only shares the queue');

-- A worker of the previous release calls only declare_schedules and report_worker.
select pg_temp.reset(), pg_temp.start('new', '', app => 'django');
select declare_schedules('django', pg_temp.list('a')), pg_temp.pass('1 s', 'new');
select report_worker('previous', '{r}'), pg_temp.pass('20 s', 'new');
select is(pg_temp.dormant(), '', 'such a worker counts as declaring everything');
select pg_temp.pass('2 min', 'new'), pg_temp.fired();
select report_worker('previous', '{r}'), report_schedules('new', '{q}');
select is(pg_temp.fired(), 'aa', 'it loses no tick while it is silent');
select report_worker('previous', '{r}', stopped => true), report_schedules('new', '{q}');
select is(pg_temp.dormant(), 'a');
select report_worker('unrelated', '{r}') from pg_temp.pass('1 s');
select report_schedules('new', '{q}');
select is(pg_temp.dormant(), 'a', 'a later worker does not revive it');

select pg_temp.reset(), pg_temp.start('shop', 'a'), pg_temp.start('crm', 'a', '{r}', payload => 1);
select pg_temp.pass('59 min', 'shop', 'crm'), pg_temp.fired();
select is(pg_temp.found(), null);
select pg_temp.pass('1 min', 'shop', 'crm');
select is(pg_temp.found(), 'conflicting schedule');
select pg_temp.stop('crm'), pg_temp.start('renamed', 'b', '{r}', payload => 1);
select is(pg_temp.found(), 'conflicting schedule', 'the stopped worker''s definition is in force');
select declare_schedules('default:app', pg_temp.list('a'), force => true);
select is(pg_temp.found(), null);

select is(report_schedules('unknown', '{q}'), false);
select throws_ok($$ select report_schedules(null, '{q}') $$, '22023');
select throws_ok($$ select report_schedules('w', '{q}', '{1}') $$, '22023');
select throws_ok($$ select report_schedules('w', '{q}', every => '2 h') $$, '22023');

select * from finish();
rollback;
