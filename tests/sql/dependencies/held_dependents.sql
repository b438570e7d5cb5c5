-- A job that on_dead holds keeps its position in its group.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(2);

select create_queue('q'), create_queue('first');
select enqueue('first', '"a"');
select enqueue('q', '"held"', group_key => 'g', depends_on => array[pg_temp.id('a')],
  on_dead => 'hold');
select dead_letter_job(pg_temp.id('a')), dead_letter_job(pg_temp.id('held'));
select set_config('test.ahead', '1 s', true);
select pg_temp.put_group('b c', 'g');
select set_config('test.ahead', '2 s', true);
select redrive(array[pg_temp.id('held')]);
select is(pg_temp.take(), 'b', 'a redriven job whose dependency is dead is held');
select resume(pg_temp.id('held')), pg_temp.settle('ack', 'b');
select is(pg_temp.take(), 'held', 'once resumed, it runs before the later jobs of its group');

select * from finish();
rollback;
