-- Groups with a pause or limits of their own, whose jobs are running, retried or about to expire.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(10);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;
create function pg_temp.due_in(payload text) returns interval language sql as $$
  select j.run_at - _now() from job j where j.id = pg_temp.id(due_in.payload)
$$;
create function pg_temp.fresh(options jsonb default '{}') returns void language sql as $$
  select drop_queue(q.name, force => true) from queue q where q.current;
  select create_queue('q', visibility_timeout => '1 day', options => fresh.options);
$$;

-- Unlimited slots.
select pg_temp.fresh(), set_group_limits('q', 'a', unlimited()), pg_temp.put_group('a1', 'a');
select pg_temp.settle('retry', pg_temp.take(), $$, delay => '1 min'$$), pg_temp.pass('1 min');
select is(pg_temp.take(), 'a1', 'a retry starts at its time');
select pg_temp.put_group(repeat('a ', 300) || 'a2', 'a');
select count(*) from claim('q', 'w', 301);
select pg_temp.settle('retry', 'a2', $$, delay => '1 min'$$), pg_temp.pass('2 min');
select is(pg_temp.take('q', 1), 'a2', 'running jobs do not hide a retry');

-- The job that a claim postpones.
select pg_temp.fresh(), pause_group('q', 'b', duration => '10 min');
select enqueue('q', '"b1"', group_key => 'b', expires_in => '1 day'), pg_temp.take();
select is(pg_temp.due_in('b1'), '10 min', 'a job that can expire is postponed');
select pg_temp.put_group('b2', 'b'), pg_temp.take();
select is(pg_temp.states(), 'b1:scheduled b2:waiting', 'a later job is parked behind it');
select pg_temp.pass('10 min 10 ms');
select set_group_limits('q', 'b', 2) from pg_sleep(0.02);
select is(pg_temp.due_in('b1'), '-10 ms', 'a slow change of limits leaves a job that became due');

select pg_temp.fresh(), pg_temp.put_group('c1', 'c'), pg_temp.take();
select pause_group('q', 'c', duration => '10 min'), pg_temp.put_group('c2', 'c');
select pg_temp.pass('1 min'), pg_temp.take(), pg_temp.take();
select is(pg_temp.due_in('c1'), '-1 min', 'a running job is not postponed');

select pg_temp.fresh(), pg_temp.put_group('h1', 'h'), pg_temp.settle('release', pg_temp.take());
select pause_group('q', 'h', duration => '10 min'), pg_temp.take();
select reschedule(pg_temp.id('h1'), delay => '10 min'), resume_group('q', 'h');
select is(pg_temp.due_in('h1'), '10 min', 'a slot holder keeps the time that it was given');

-- Policies.
select pg_temp.fresh(), set_group_limits('q', 'd', 1);
select is(alter_queue('q', policy => 'singleton'), true, 'singleton allows a group with one slot');

-- Under round robin, a minute passes after the claim has locked its groups.
create function pg_temp.delay() returns trigger language plpgsql as $$
begin
  perform pg_temp.pass('1 min');
  return null;
end
$$;
create trigger delay after insert on group_cursor execute function pg_temp.delay();

select pg_temp.fresh('{"group_order": "round_robin", "group_rate_limit": 9}');
select pg_temp.put_group('e1', 'e'), enqueue('q', '"f1"', group_key => 'f', expires_in => '30 s');
select pg_temp.put_group('f2', 'f'), pg_temp.pass('1 ms');
select is(pg_temp.take('q', 1), 'f2', 'a group keeps its turn if its first job expires meanwhile');
select is(pg_temp.take('q', 1), 'e1', 'the next group follows');

select * from finish();
rollback;
