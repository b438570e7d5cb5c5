-- declare_schedules: owners, pruning, and the order of lists.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(23);
select create_queue('q');

-- Declares the schedules of an object of names and intervals, and returns the outcomes.
create function pg_temp.declared(list jsonb, prune boolean default false, app text default 'app')
returns text language sql as $$
  select string_agg(name || ' ' || outcome, ', ')
  from pgq_sql.declare_schedules(app, array(
    select jsonb_build_object('name', key, 'queue', 'q', 'every', value) from jsonb_each(list)),
    prune => prune)
$$;

select is(pg_temp.declared('{"a": "1 h", "b": "1 h"}'), 'a created, b created');
select is(pg_temp.declared('{"x": "1 h"}', true, 'other'), 'x created', 'owners are separate');
select is(pg_temp.declared('{"a": "2 h"}'), 'a updated, b undeclared');
select is(pg_temp.declared('{"a": "2 h"}', true), 'a unchanged, b pruned');

set local test.ahead = '59 min';
select is(pg_temp.declared('{"a": "1 h", "b": "1 h"}'), 'a refused, b refused');
select schedule('a', 'q', every => '3 h');
select is(pg_temp.declared('{"a": "2 h"}'), 'a overwritten');

set local test.ahead = '1 h';
select is(pg_temp.declared('{"a": "1 h", "b": "1 h"}'), 'a reverted, b reverted');
select is(pg_temp.declared('{}', true), 'a pruned, b pruned');

set local test.ahead = '32 days';
select is(pg_temp.declared('{}'), null);
select is(
  array[(select count(*) from schedule_declaration), (select count(*) from schedule_owner)],
  '{2,1}', 'replaced lists and pruned schedules are forgotten');

-- A pause outlasts pruning, however the schedule is created again.
set local client_min_messages = error;
create function pg_temp.paused() returns text language sql as $$
  select string_agg(name, ' ' order by name) from pgq_sql.schedules where paused
$$;
select schedule('c', 'q', every => '1 h'), pause_schedule('c');
select is(
  pg_temp.declared('{"c": "1 h", "d": "1 h", "e": "1 h", "f": "1 h"}'),
  'c unchanged, d created, e created, f created');
select pause_schedule('d'), pause_schedule('e');
set local test.ahead = '33 days';
select is(pg_temp.declared('{}', true), 'c pruned, d pruned, e pruned, f pruned');
select is(unschedule('e'), false, 'an admin ends the pause of a pruned schedule');
set local test.ahead = '100 days';
select is(pg_temp.declared('{"z": "1 h"}'), 'z created');
select is(
  pg_temp.declared('{"c": "1 s", "e": "1 h", "f": "1 h"}', true),
  'c created, e created, f created, z pruned');
select schedule('d', 'q', every => '1 s');
select is(pg_temp.paused(), 'c d');
set local test.ahead = '100 days 1 min';
select sweep();
select is_empty($$ select from jobs where headers ->> 'schedule' in ('c', 'd') $$);
select is(resume_schedule('c'), true);
select pg_temp.declared('{}', true), schedule('c', 'q', every => '1 h');
select is(pg_temp.paused(), 'd', 'a pause that has ended does not return');

select throws_ok($$ select declare_schedules('', '{}') $$, '22023');
select throws_ok($$ select declare_schedules('app', '{}', '{}') $$, '22023');
select throws_ok($$ select declare_schedules('app', '{1}') $$, '22023');
select throws_ok(
  $$ select declare_schedules('app', array['{"name": "a", "evry": "1 h"}'::jsonb]) $$, 'JQ005');

select * from finish();
rollback;
