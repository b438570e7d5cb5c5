-- sweep_queue, and dead jobs that are kept forever.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(6);
select create_queue('other', keep_dead => '1 day'), create_queue('q');
create function pg_temp.counts(queue text) returns jsonb language sql as $$
  select jsonb_object_agg(task, count) from sweep_queue(queue, 2) where count > 0 $$;
select enqueue(queue), pg_temp.take(queue), enqueue(queue, expires_in => '1h') from
  unnest('{other,q}'::text[]) queue;
select set_config('test.ahead', '2 h', true);
select is(pg_temp.counts('q'), '{"expired": 1, "recovered": 1}', 'one queue is swept');
select is(
  pg_temp.counts('other'),
  '{"expired": 1, "recovered": 1}', 'the other queue was not changed');
update dead_job set dead_at = dead_at - interval '1000 years';
select is(pg_temp.counts('q'), null, 'the longest keep_dead means forever');
select is(pg_temp.counts('other'), '{"purged": 1}', 'other dead jobs are purged');
select throws_ok($$ select sweep_queue('missing') $$, 'JQ001', null, 'the queue must exist');
select throws_ok($$ select sweep_queue('q', -1) $$, '22023', null, 'n must not be negative');

select * from finish();
rollback;
