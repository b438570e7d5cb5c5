-- declare_schedules: outcomes, pruning, stored definitions and invalid arguments.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(36);
select create_queue('q');

-- The schedules of an object of names and intervals.
create function pg_temp.list(list jsonb) returns jsonb[] language sql as $$
  select array(
    select jsonb_build_object('name', key, 'queue', 'q', 'every', value) from jsonb_each(list))
$$;
create function pg_temp.declared(
  list jsonb, prune boolean default false, app text default 'app', queues text[] default null)
returns text language sql as $$
  select string_agg(name || ' ' || outcome, ', ')
  from pgq_sql.declare_schedules(app, pg_temp.list(list), queues, prune)
$$;

-- Scripts.
select is(pg_temp.declared('{"a": "1 h", "b": "1 h"}'), 'a created, b created');
select is(pg_temp.declared('{"x": "1 h"}', true, 'other'), 'x created', 'applications are separate');
select is(pg_temp.declared('{"a": "2 h"}'), 'a updated, b undeclared');
select is(pg_temp.declared('{"a": "2 h"}', true), 'a unchanged, b pruned');
select is(pg_temp.declared('{"a": "1 h", "b": "1 h"}'), 'a updated, b created', 'a rollback');
set local test.ahead = '1 s';
select schedule('a', 'q', every => '3 h'), schedule('b', 'q', every => '3 h');
select is(pg_temp.declared('{"a": "1 h"}', true), 'a overwritten', 'b is no longer its own');
select is(pg_temp.declared('{"x": "2 h"}', true), 'a pruned, x taken over');
select pause_schedule('x');
select is(pg_temp.declared('{}', true), 'x undeclared', 'a paused schedule is not pruned');
select resume_schedule('x');
select is(pg_temp.declared('{}', true), 'x pruned');
select unschedule('b');
select is_empty('table schedule_definition', 'the definitions are deleted with their schedule');

select pg_temp.declared('{"n": "1 h"}', app => 'default:app');
select is(pg_temp.declared('{}', true, 'default:app'), null, 'pruning needs a name');
select pg_temp.declared('{"n": "1 h"}', app => 'django');
select is(pg_temp.declared('{}', true, 'django'), null);
select pg_temp.declared('{"c": "1 h"}', queues => '{q}');
select is(pg_temp.declared('{}', true, queues => '{r}'), null, 'and a queue in common');

-- Scripts and workers.
select report_schedules('w', '{q}', pg_temp.list('{"c": "1 h"}'), 'app');
select is(pg_temp.declared('{}', true), 'c undeclared', 'a worker declares it');
select is(pg_temp.declared('{"c": "2 h"}'), 'c deferred');
select is(outcome, 'deferred', 'force is ignored')
from declare_schedules('app', pg_temp.list('{"c": "2 h"}'), force => true);
select throws_ok($$ select pg_temp.declared('{"c": "never"}') $$, '22007');
select throws_ok($$ select pg_temp.declared('{"c": "2 h", "d": "1 h"}', app => 'other') $$,
  'JQ004', 'schedule "c" belongs to application "app"');
select is(every, '1 h') from schedules where name = 'c';

select count(pg_temp.declared(jsonb_build_object('c', i || ' min')))
from generate_series(1, 15) i;
select is(
  array(select definition ->> 'every' from schedule_definition where schedule = 'c' order by seen),
  array['1 h'] || array(select i || ' min' from generate_series(5, 15) i),
  'the definition in use, the newest one and ten unused ones remain');

select report_schedules('w', '{q}', stopped => true);
select is(pg_temp.declared('{}', true), 'c undeclared', 'its workers may have scaled to zero');
select report_schedules('next', '{q}', '{}', 'app');
select is(pg_temp.declared('{}', true), 'c pruned', 'it was dormant');

-- Invalid arguments.
select throws_ok(format('select declare_schedules(%s)', arguments), code, null, arguments)
from (values
  ($$'', '{}'$$, '22023'),
  ($$null, '{}'$$, '22023'),
  ($$repeat('x', 201), '{}'$$, '22023'),
  ($$'app', null$$, '22023'),
  ($$'app', '{}', '{}'$$, '22023'),
  ($$'app', '{}', '{q,null}'$$, '22023'),
  ($$'app', '{}', '{{{q}}}'$$, '22023'),
  ($$'app', '{1}'$$, '22023'),
  ($$'app', '{null}'$$, '22023'),
  ($$'app', pg_temp.list('{"a": "1 h"}') || pg_temp.list('{"a": "2 h"}')$$, '22023'),
  ($$'app', pg_temp.list(jsonb_build_object(repeat('x', 10000), '1 h'))$$, '22023'),
  ($$'app', array['{"name": "a", "evry": "1 h"}'::jsonb]$$, 'JQ005'),
  ($$'app', array['{"name": "a", "queue": "q", "every": "1 h", "paused": true}'::jsonb]$$, 'JQ005'),
  ($$'app', array['{"name": "a", "queue": "missing", "every": "1 h"}'::jsonb]$$, 'JQ001')
) invalid (arguments, code);

select * from finish();
rollback;
