-- group_order = round_robin: claims visit the groups of a priority in descending order of key.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(27);

-- Claims and acks one job at a time, and returns the payloads.
create function pg_temp.run(n integer default 20) returns text language plpgsql as $$
declare
  payloads text;
begin
  for i in 1..n loop
    payloads := concat_ws(' ', payloads, (
      select c.payload #>> '{}' from claim('q', 'w') c where ack(c.job_id, c.token) = 'acked'));
  end loop;
  return payloads;
end
$$;

-- Recreates the queue with jobs whose first letter is their group.
create function pg_temp.fresh(payloads text) returns void language sql as $$
  select drop_queue('q', force => true);
  select create_queue('q', retry_delay => '0', options => '{"group_order": "round_robin"}');
  select pg_temp.put_group(p, left(p, 1)) from string_to_table(payloads, ' ') p;
$$;

select create_queue('q');
select throws_ok($$ select alter_queue('q', options => '{"group_order": "fair"}') $$,
  '22023', 'group_order is "fair" but must be "fifo" or "round_robin"');

select pg_temp.fresh('c1 c2 c3 c4 a1 a2');
select is(pg_temp.run(3), 'c1 a1 c2', 'groups alternate');
select pg_temp.put_group('b1', 'b'), pg_temp.put_group('d1', 'd');
select is(pg_temp.run(), 'b1 a2 d1 c3 c4', 'new groups start within one round');

select pg_temp.fresh('b1 b2 b3 b4 b5 a1 a2');
select alter_queue('q', options => '{"group_order": "fifo"}');
select is(pg_temp.run(2), 'b1 b2', 'fifo takes the oldest job');
select alter_queue('q', options => '{"group_order": "round_robin"}');
select is(pg_temp.run(2), 'b3 a1', 'the option applies to an existing backlog');
select alter_queue('q', reset => '{group_order}');
select is(pg_temp.run(), 'b4 b5 a2', 'so does its removal');

select pg_temp.fresh('b1 b2 b3');
select is(pg_temp.take(), 'b1', 'a short claim parks the rest of the group');
select pg_temp.put_group('a1 a2 a3', 'a'), pg_temp.settle('ack', 'b1');
select is(pg_temp.run(), 'a1 b2 a2 b3 a3', 'parked and queued backlogs alternate');

select pg_temp.fresh('a1 a2 a3 b1');
select pg_temp.settle('retry', pg_temp.take('q', 1));
select is(pg_temp.run(), 'a1 b1 a2 a3', 'a retry runs in the next round');

select pg_temp.fresh('a1 a2 a3 b1 b2 c1 c2');
select alter_queue('q', dead_group => 'block');
select pg_temp.settle('dead_letter', pg_temp.take('q', 1));
select enqueue('q', '"later"', group_key => g, delay => '1 day') from unnest('{b,d}'::text[]) g;
select is(pg_temp.run(), 'b1 a1 b2 a2 a3', 'blocked groups and scheduled jobs are skipped');

select pg_temp.fresh('b1 b2 a1 a2');
select enqueue('q', to_jsonb(p), group_key => left(p, 1), priority => 1)
from string_to_table('y1 y2 y3 y4 x1', ' ') p;
select is(pg_temp.run(3), 'y1 x1 y2', 'a higher priority goes first');
select is(pg_temp.take('q', 1), 'y3', 'until its groups are full');
select is(pg_temp.run(), 'b1 a1 b2 a2', 'then the lower priority alternates');

select pg_temp.fresh('a1 a2 a3 a4 a5 b1 b2 b3 b4');
select alter_queue('q', group_limit => 3);
select is(pg_temp.take('q', 4), 'a1 a2 b1 b2', 'groups with several slots share a claim');
select is(pg_temp.take(), 'a3 b3', 'group_limit holds');

select pg_temp.fresh('b1 b2 b3 a1 a2');
select alter_queue('q', max_running => 1, rate_limit => 4, rate_interval => '1 hour');
select is(pg_temp.run(), 'b1 a1 b2 a2', 'groups share the limits of a queue');

select pg_temp.fresh('b1 b2 b3 b4 a1 a2 a3');
select pg_temp.settle('ack', pg_temp.take_group('q', 2));
select is(pg_temp.take_group('q', 2), 'a1 a2', 'claim_group takes a batch from the next group');

select pg_temp.fresh('');
select enqueue('q', to_jsonb('u' || i)) from generate_series(1, 3) i;
select pg_temp.put_group('a1 a2', 'a'), enqueue('q', '"u4"');
select is(pg_temp.take_group('q', 2), 'u1 u2', 'ungrouped jobs form a batch');
select is(pg_temp.run(), 'u3 a1 a2 u4', 'ungrouped jobs keep their position');

select pg_temp.fresh('a1 a2 a3');
select enqueue('q', '"b1"', group_key => 'b', depends_on => array[pg_temp.id('a1')]);
select is(pg_temp.run(), 'a1 b1 a2 a3', 'a dependent job joins the round when it may run');

select pg_temp.fresh('b1 b2 b3 a1');
select count(*) from enqueue_many('q', array_fill('1'::jsonb, '{600}'),
  delays => array_fill(interval '1 day', '{600}'),
  group_keys => array(select 'z' || generate_series(1, 600)));
select is(pg_temp.run(4), 'b1 b2 a1 b3', 'the search continues after 500 inactive groups');

select pg_temp.fresh(repeat('a ', 300) || 'b1');
select is(pg_temp.take('q', 1), 'b1', 'a job far from the head is claimed');
select set_config('test.ahead', '1 hour', true);
select is(pg_temp.run(2), 'a b1', 'a claim recovers its expired lease');
select pg_temp.run(70);
select ok(count(*) between 1 and 64, 'old cursor rows are deleted') from group_cursor;
select drop_queue('q', force => true);
select is_empty('table group_cursor', 'drop_queue deletes the rest');

select create_queue('explained', options => '{"group_order": "round_robin"}');
select pg_temp.put_group('e1 e2', 'a', 'explained'), pg_temp.put_group('e3', 'b', 'explained');
select is(detail, 'the job runs when round robin reaches its group', 'other groups are no backlog')
from explain_job(pg_temp.id('e3')) where reason <> 'no live worker';
select enqueue('explained', priority => 1);
select is(detail, '1 job is ahead in the queue', 'a higher priority is')
from explain_job(pg_temp.id('e3')) where reason <> 'no live worker';

select * from finish();
rollback;
