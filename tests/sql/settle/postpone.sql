-- The action postpone releases a job without using an attempt, and records its error.
begin;
set local search_path = pgq_sql, tap, public;
select plan(5);

select create_queue('q', max_attempts => 1);
select count(enqueue('q')) from generate_series(1, 3);
create temp table held as
select array_agg(job_id order by job_id desc) as ids, array_agg(token order by job_id desc) as tokens
from claim('q', 'w', 3);
create function pg_temp.postpone(again boolean) returns text[] language sql as $$
  select array_agg(s.outcome order by s.ordinal)
  from held h, settle_and_claim(queues => '{}', worker => 'w', n => 0, job_ids => h.ids,
    tokens => h.tokens, actions => '{postpone,postpone,release}', errors => '{third,null,first}',
    delays => '{null,null,1 hour}', resent => array[again, again, again]) s
$$;

select is(pg_temp.postpone(false), '{released,released,released}', 'the last attempt is not used');
select results_eq($$select attempt::int, last_error from jobs order by job_id$$,
  $$values (0, null), (0, null), (0, 'third')$$,
  'only a postponed job gets its error');
select is(pg_temp.postpone(false), '{lost,lost,lost}', 'the lease has ended');
select is(pg_temp.postpone(true), '{released,released,released}', 'a resent call is confirmed');
select is(array(select error from job_errors where error is not null), '{third}', 'the error is recorded once');

select * from finish();
rollback;
