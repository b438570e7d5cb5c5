-- ack_many settles a large batch with results in several statements.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(2);

select create_queue('q', keep_done => '1 hour');
select count(*) from enqueue_many('q', array_fill('{}'::jsonb, array[_slice_size() + 1]));
create temp table batch as
select job_id, token, row_number() over (order by job_id desc) as ordinal
from (select * from claim('q', 'w', _slice_size()) union all select * from claim('q', 'w')) c;

select results_eq(
  $$select * from ack_many(
      array(select job_id from batch order by ordinal),
      array(select token from batch order by ordinal),
      array(select to_jsonb(job_id) from batch order by ordinal))$$,
  $$select ordinal, job_id, 'acked' from batch order by ordinal$$,
  'the outcomes follow the order of the input');
select is(
  (select count(*)::integer from all_jobs where result = to_jsonb(job_id)), _slice_size() + 1,
  'each job has its own result');

select * from finish();
rollback;
