-- largest_groups counts and explains a slot holder that is at the queue's tail.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(4);

select create_queue('q'), pg_temp.put_group('a1', 'a'), pg_temp.settle('release', pg_temp.take());
select pg_temp.at((_now() + '10 min')::text), pg_temp.swept(), pause_group('q', 'a');
select is(_queue_tail(_queue_of(lane_id), _now()), run_at, 'the slot holder is at the tail') from job;
select results_eq($$ select group_key, jobs, running from largest_groups('q') $$,
  $$ values ('a', 1::bigint, 0::bigint) $$, 'it counts, but not as running');
select is((select reason from largest_groups('q')), 'group paused', 'it is the next job of its group');
select pg_temp.put_group('b1', 'b');
select is((select group_key from largest_groups('q', 1)), 'a', 'it ranks like a later job');

select * from finish();
rollback;
