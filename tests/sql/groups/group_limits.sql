-- pause_group, resume_group, set_group_limits, group_settings and the queue's group options.

-- The assertions about this transaction are in the next one, which has the plan.
begin isolation level repeatable read;
set local search_path = pgq_sql, tap, public;
\ir ../support/helpers.sql
select create_queue('q');
select pg_temp.error_of($$select pause_group('q', 'a')$$) as pause_error,
  pg_temp.error_of($$select resume_group('q', 'a')$$) as resume_error,
  pg_temp.error_of($$select set_group_limits('q', 'a', 2)$$) as limits_error \gset
rollback;

begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(142);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.settings(queue text default 'q') returns text language sql as $$
  select string_agg(
    row(group_key, group_limit, rate_limit, rate_interval, paused, paused_until - _now())::text,
    ' ' order by group_key)
  from group_settings s where s.queue = settings.queue
$$;
-- Runs a call and returns "SQLSTATE message (hint)", or 'accepted'.
create function pg_temp.refusal(call text) returns text language plpgsql as $$
declare
  hint text;
begin
  execute 'select ' || call;
  return 'accepted';
exception when others then
  get stacked diagnostics hint = pg_exception_hint;
  return format('%s %s (%s)', sqlstate, sqlerrm, hint);
end
$$;
select create_queue('q'), create_queue('other');

-- Above READ COMMITTED.
select is(:'pause_error'::text, 'accepted', 'pause_group works');
select alike(:'resume_error'::text, '25001 %resume_group%', 'resume_group is refused');
select alike(:'limits_error'::text, '25001 %set_group_limits%', 'set_group_limits is refused');

-- Pauses.
select is(resume_group('q', 'a'), false, 'the group is not paused');
select is(pause_group('q', 'a', until => _now()), false, 'until has passed');
select is(pause_group('q', 'a', duration => '0'), false, 'an empty pause');
select is(pg_temp.settings(), null, 'neither is listed');
select is(pause_group('q', 'a', duration => '1 hour'), true, 'a group without jobs is paused');
select is(pause_group('q', 'a', duration => '1 hour'), false, 'the same pause');
select is(pause_group('q', 'a', duration => '1 minute'), false, 'a shorter pause');
select is(pg_temp.settings(), '(a,,,,t,01:00:00)', 'it does not shorten the first');
select is(pause_group('q', 'a', until => _now() + '2 hours'), true, 'a longer pause');
select is(pg_temp.settings(), '(a,,,,t,02:00:00)', 'it extends the first');
select is(pg_temp.settings('other'), null, 'another queue is not affected');
select pg_temp.later('2 hours');
select is(pg_temp.settings(), null, 'a pause ends by itself');
select is(resume_group('q', 'a'), false, 'it then needs no resume');
select is(pause_group('q', 'a'), true, 'a pause without end');
select is(pause_group('q', 'a', until => 'infinity'), false, 'infinity means the same');
select is(pg_temp.settings(), '(a,,,,t,)', 'the view shows no end');
select is(resume_group('q', 'A'), false, 'keys are case-sensitive');
select is(resume_group('q', 'a'), true, 'resume');
select is(resume_group('q', 'a'), false, 'resume again');
select is(pg_temp.settings(), null, 'a resumed group is not listed');

-- Own limits.
select is(set_group_limits('q', 'b'), false, 'there are no limits to remove');
select is(set_group_limits('q', 'b', 2, 5, '1 minute'), true, 'new limits');
select is(set_group_limits('q', 'b', 2, 5, '60 s'), false, 'the same limits');
select is(pg_temp.settings(), '(b,2,5,00:01:00,f,)', 'the view shows them');
select pause_group('q', 'b'), resume_group('q', 'b');
select is(pg_temp.settings(), '(b,2,5,00:01:00,f,)', 'a pause and a resume keep them');
select pause_group('q', 'b', duration => '1 hour');
select is(set_group_limits('q', 'b', rate_limit => unlimited()), true, 'other limits');
select is(pg_temp.settings(), '(b,,1000000000,,t,01:00:00)', 'they replace all, and keep the pause');
select is(set_group_limits('q', 'b'), true, 'the limits are removed');
select is(set_group_limits('q', 'b'), false, 'only once');
select is(pg_temp.settings(), '(b,,,,t,01:00:00)', 'the pause remains');
select resume_group('q', 'b');

-- Invalid arguments.
select alike(pg_temp.refusal(format('%s(%s)', f, c.arguments)), c.error, f || ': ' || c.error)
from unnest('{pause_group,resume_group,set_group_limits}'::text[]) f,
  (values
    ($$'missing', 'a'$$, 'JQ001 no such queue%'),
    ($$null, 'a'$$, '22023 %queue%null%'),
    ($$'q', null$$, '22023 group_key must not be null%'),
    ($$'q', ''$$, '22023 group_key must have 1 to 1000 bytes%'),
    ($$'q', repeat('x', 1001)$$, '22023 group_key must have 1 to 1000 bytes%')
  ) c (arguments, error);
select alike(pg_temp.refusal(format($$pause_group('q', 'a', %s)$$, arguments)), error, arguments)
from (values
  ($$duration => '-1 ms'$$, '22023 duration %0 to 9007199254740 ms%'),
  ($$duration => '300 years'$$, '22023 duration %0 to 9007199254740 ms%'),
  ($$until => '-infinity'$$, '22023 until %9007199254740 ms%'),
  ($$until => now() + '300 years'$$, '22023 until %9007199254740 ms%'),
  ($$until => now(), duration => '1 s'$$, '22023 until and duration %')
) c (arguments, error);
select alike(pg_temp.refusal(format($$set_group_limits('q', 'a', %s => %L)$$, name, value)),
  format('22023 %s %%%s%%', name, range), format('%s = %s', name, value))
from (values
  ('group_limit', '{-1,0,10001,999999999,1000000001}'::text[], '1 to 10000, or unlimited()'),
  ('rate_limit', '{-1,0,1000001,999999999,1000000001}', '1 to 1000000, or unlimited()'),
  ('rate_interval', '{0,999 us}', 'at least 1 ms'),
  ('rate_interval', '{-1 s,300 years}', '9007199254740 ms')
) c (name, invalid, range), unnest(invalid) value;
select is(pg_temp.settings(), null, 'refused calls store nothing');
select is(set_group_limits('q', 'a', 1, 1, '1 ms'), true, 'the lowest limits');
select is(set_group_limits('q', 'a', 10000, 1000000, '9007199254740 ms'), true, 'the highest');
select is(set_group_limits('q', 'a', unlimited(), unlimited()), true, 'no limits');
select is(pause_group('q', repeat('x', 1000)), true, 'the longest key');

-- Settings and options of the queue.
select alike(
  pg_temp.refusal(format('%s, options => %L)', call, jsonb_build_object(name, value::jsonb))),
  format('22023 %%%s%%%s%%', name, range), format('%s: %s = %s', call, name, value))
from (values ($$create_queue('new'$$), ($$alter_queue('q'$$)) f (call),
  (values
    ('group_rate_limit', array['0', '-1', '1.5', '1000001', '999999999', '"5"', 'true', '[]'],
      '1 to 1000000'),
    ('group_rate_interval', array['"0 s"', '"999 us"'], 'at least 1 ms'),
    ('group_rate_interval', array['"-1 s"', '"300 years"'], '9007199254740 ms'),
    ('group_rate_interval', array['"soon"', 'true', '[]'], '')
  ) c (name, invalid, range), unnest(invalid) value;
select alike(pg_temp.refusal(format('%s, group_limit => %s)', call, value)),
  '22023 group_limit %1 to 10000, or unlimited()%', format('%s: group_limit = %s', call, value))
from (values ($$create_queue('new'$$), ($$alter_queue('q'$$)) f (call),
  unnest('{0,10001,1000000001}'::integer[]) value;
select is(alter_queue('q', group_limit => unlimited()), true, 'a queue with unlimited slots');
select is(alter_queue('q', options => '{"group_rate_limit": 5}'), true, 'a rate for each group');
select is(alter_queue('q', options => '{"group_rate_limit": 5}'), false, 'the same rate');
select alter_queue('q', options => jsonb_build_object('group_rate_limit', unlimited()));
select is_empty(
  $$select from queue_options where name = 'group_rate_limit'$$, 'unlimited() removes the rate');

-- Policies that run one job of a key at a time.
select create_queue(p, policy => p) from unnest('{short,singleton,stately,exclusive}'::text[]) p;
select alike(pg_temp.refusal(format($$set_group_limits(%L, 'a', %s)$$, p, n)),
  format('22023 group_limit must be 1 with queue policy "%s"%%', p), format('%s, %s slots', p, n))
from unnest('{singleton,stately}'::text[]) p, unnest(array[2, unlimited()]) n;
select is(set_group_limits('short', 'a', 2), true, 'short allows several slots');
select ok(set_group_limits(p, 'b', 1, 5) and pause_group(p, 'b'), p || ' allows a rate and a pause')
from unnest('{short,singleton,stately,exclusive}'::text[]) p;
select set_group_limits('other', 'a', 2);
select alike(pg_temp.refusal($$alter_queue('other', policy => 'singleton')$$), '22023 %',
  'the slots of a group prevent such a policy');
select set_group_limits('other', 'a');
select is(alter_queue('other', policy => 'singleton'), true, 'until they are removed');

-- Capabilities.
create function pg_temp.state_as(role text, call text) returns text language plpgsql as $$
begin
  execute format('set local role %I', role);
  execute 'select ' || call;
  reset role;
  return 'accepted';
exception when others then
  return sqlstate;
end
$$;
create role pgq_test_group_producer;
create role pgq_test_group_worker;
create role pgq_test_group_observer;
create role pgq_test_group_admin;
-- A call of grant_access is slow, and also applies the other recorded capabilities.
insert into access_grant (role, capability)
select 'pgq_test_group_' || c, c from unnest('{producer,worker,observer}'::text[]) c;
select grant_access('pgq_test_group_admin', 'admin');
select is(pg_temp.state_as('pgq_test_group_' || c, call),
  case when c = any (allowed) then 'accepted' else '42501' end, c || ': ' || call)
from unnest('{producer,worker,observer,admin}'::text[]) c,
  (values
    ($$pause_group('q', 'role')$$, '{worker,admin}'::text[]),
    ($$resume_group('q', 'role')$$, '{admin}'),
    ($$set_group_limits('q', 'role', 2)$$, '{admin}')
  ) f (call, allowed);
select is(pg_temp.state_as('pgq_test_group_observer', '* from group_settings'), 'accepted',
  'an observer reads the view');

-- drop_queue.
select create_queue('dropped'), set_group_limits('dropped', 'a', 2, 1, '1 hour');
select id as dropped from queue where name = 'dropped' \gset
select pg_temp.put_group('a1 a2', 'a', 'dropped'), pg_temp.take('dropped');
create function pg_temp.rows_of(id bigint) returns bigint[] language sql as $$
  select array[(select count(*) from group_setting where queue_id = id),
    (select count(*) from group_throttle where queue_id = id),
    (select count(*) from postponed_job where queue_id = id)]
$$;
select is(pg_temp.rows_of(:dropped), '{1,1,1}', 'the group has limits, usage and a postponed job');
select pause_group('dropped', 'a'), drop_queue('dropped', force => true), create_queue('dropped');
select is(pg_temp.settings('dropped'), null, 'a new queue of that name has no settings');
select pg_temp.put_group('a3', 'a', 'dropped');
select is(pg_temp.take('dropped'), 'a3', 'and no pause or usage');
select pg_temp.later('1 day'), pg_temp.swept(), pg_temp.swept();
select is(pg_temp.rows_of(:dropped), '{0,0,0}', 'the rows of the dropped queue are deleted');

select create_queue('exported'), _now() as enqueued \gset
select pg_temp.put_group('x1', 'a', 'exported'), pause_group('exported', 'a');
select pg_temp.take('exported');
select cmp_ok(run_at, '>', _now(), 'a claim postpones the job of a paused group')
from job where id = pg_temp.id('x1');
select is((line::jsonb ->> 'run_at')::timestamptz, :'enqueued', 'an export has its own run time')
from export_jobs('{exported}') line where line::jsonb ->> 'type' = 'job';

select * from finish();
rollback;
