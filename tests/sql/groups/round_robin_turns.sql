-- Under round robin, only a group that can run takes a turn. Ungrouped jobs keep their position.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(12);

-- The maintenance in a claim depends on the fraction of the second.
select pg_temp.at((date_trunc('second', now()) + '1.2 s')::text);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;

-- Claims and acks one job at a time, and returns the payloads.
create function pg_temp.run(n integer default 10) returns text language plpgsql as $$
declare
  payloads text;
begin
  for i in 1..n loop
    perform pg_temp.pass('1 ms');
    payloads := concat_ws(' ', payloads, (
      select c.payload #>> '{}' from claim('q', 'w') c where ack(c.job_id, c.token) = 'acked'));
  end loop;
  return payloads;
end
$$;

-- Recreates the queue with jobs whose first letter is their group. Jobs with u have no group.
create function pg_temp.fresh(payloads text) returns void language sql as $$
  select drop_queue(q.name, force => true) from queue q where q.current;
  select create_queue('q', retry_delay => '0', options => '{"group_order": "round_robin"}');
  select enqueue('q', to_jsonb(p), group_key => nullif(left(p, 1), 'u'), expires_in => '1 day')
  from string_to_table(payloads, ' ') p;
  select pg_temp.pass('1 ms');
$$;

select pg_temp.fresh('u1 u2 u3 a1');
select is(pg_temp.take('q', 1), 'u1', 'an ungrouped job that can expire keeps its position');
select is(pg_temp.take('q', 1), 'u2', 'so does one behind a running job');
select pg_temp.pass('5 s'), pg_temp.swept();
select is(pg_temp.take('q', 1), 'u3', 'and the one at the watermark');

select pg_temp.fresh('a1 a2 a3 b1 b2');
select enqueue('q', '"later"', group_key => g, delay => '1 day') from unnest('{b,c}'::text[]) g;
select is(pg_temp.run(), 'b1 a1 b2 a2 a3', 'a scheduled job neither takes nor blocks a turn');

select pg_temp.fresh('a1 a2 a3 b1 b2 c1');
select alter_queue('q', group_limit => 2), pg_temp.take('q', 1);
select is(pg_temp.run(), 'b1 a1 b2 a2 a3', 'a group with only a running job takes no turn');

select pg_temp.fresh('a1 a2 a3 b1 b2 c1 c2');
select pg_temp.settle('retry', pg_temp.take('q', 1), $$, delay => '1 h'$$);
select is(pg_temp.run(), 'b1 a1 b2 a2 a3', 'nor does a group whose retry is not due');

select pg_temp.fresh('a1 a2 a3 b1');
select pg_temp.settle('retry', pg_temp.take('q', 1));
select is(pg_temp.run(), 'a1 b1 a2 a3', 'a group whose retry is due takes its turn');

select pg_temp.fresh('c1 a1 a2 a3 b1 b2');
select pg_temp.take('q', 1), pg_temp.pass('5 s'), pg_temp.swept();
select pg_temp.put_group('c2', 'c');
select is(pg_temp.run(), 'b1 a1 b2 a2 a3', 'the oldest running job occupies its group''s slot');

-- sweep_queue with n = 1 examines ten slot holders.
select pg_temp.fresh('a1 b1 c1 d1 e1 f1 g1 h1 i1 j1 k1 l1 m1');
select pg_temp.take('q', 1);
select count(*) from claim('q', 'w', 11, '1 h');
select pg_temp.pass('5 min');
select is(count, 1::bigint, 'valid leases do not hide an expired one far from the head')
from sweep_queue('q', 1) where task = 'recovered';

-- A minute passes after the claim has locked its groups.
create function pg_temp.delay() returns trigger language plpgsql as $$
begin
  perform pg_temp.pass('1 min');
  return null;
end
$$;
create trigger delay after insert on group_cursor execute function pg_temp.delay();

select pg_temp.fresh('a1 b1');
create temp table slow_claim as select * from claim('q', 'w', 1, '30 s');
select is(payload, '"b1"', 'a slow claim takes the next group') from slow_claim;
select is(lease_until - _now(), '30 s', 'its lease starts after it has its locks') from slow_claim;

select pg_temp.fresh('a1');
select enqueue('q', '"b1"', group_key => 'b', expires_in => '30 s'), pg_temp.put_group('b2', 'b');
select is(pg_temp.take('q', 1), 'b2', 'a group keeps its turn if its first job expires meanwhile');

select * from finish();
rollback;
