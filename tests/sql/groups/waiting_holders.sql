-- A sweep parks the backlog of a busy group, and a waiting parent frees its slot for a child.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(7);

select create_queue('q', visibility_timeout => '1 hour');
select pg_temp.put_group('holder', 'busy'), pg_temp.take();
select count(*) from enqueue_many('q', array_fill('"b"'::jsonb, '{3000}'),
  group_keys => array_fill('busy'::text, '{3000}'));
select pg_temp.put_group('other', 'idle');
select set_config('test.ahead', '2 s', true);
select is((select count from sweep(10) where task = 'unfinished') > 0, true,
  'a small sweep stops within the backlog');
select is_empty($$ select from sweep(10000) where task = 'unfinished' $$,
  'a large one finishes');
select is(pg_temp.take(), 'other', 'a claim reaches the job behind it');
select pg_temp.settle('ack', 'holder other'), purge_queue('q');

select pg_temp.put_group('parent', 'g'), pg_temp.take();
select enqueue('q', '"child"', group_key => 'g', parent_id => pg_temp.id('parent'));
select is(pg_temp.take(), '', 'the child waits while its parent runs');
select is(
  (select w.outcome from jobs j, wait_for_children(j.job_id, j.token) w where j.state = 'running'),
  'waiting', 'the parent waits for the child');
select is(pg_temp.take(), 'child', 'which gets the slot');
select pg_temp.settle('ack', 'child');
select is(pg_temp.take(), 'parent', 'and returns it');

select * from finish();
rollback;
