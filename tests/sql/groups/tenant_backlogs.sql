-- A tenant has more jobs than one claim parks or unparks.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/tenants.sql
select plan(13);

create function pg_temp.cases(o text) returns setof text language plpgsql as $$
begin
  perform pg_temp.restart(o), pg_temp.put('a b', 't'), pg_temp.backlog(1500, 't'), pg_temp.park();
  return next is((select count(*) from parked_rank p join job j on j.id = p.job_id), 0::bigint,
    o || ': one priority needs no hints');
  perform pg_temp.put('c', 't', 1), pg_temp.put('d', 't', 2), pg_temp.put('e', 't'), pg_temp.park();
  perform reprioritize(pg_temp.id('e'), 3);
  return next is((select reason from explain_job(pg_temp.id('e')) limit 1), 'group',
    o || ': an urgent job waits for a full tenant');
  perform pg_temp.settle('ack', 'a');
  return next is(pg_temp.park(), 'e', o || ': a parked job whose priority was raised is next');
  perform pg_temp.settle('ack', 'b e');
  return next is(pg_temp.park(), 'd c', o || ': parked jobs start by priority');
  return next is((select count(*) from parked_rank p join job j on j.id = p.job_id), 0::bigint,
    o || ': their hints are deleted');

  perform pg_temp.restart(o, '{"group_rate_limit": 1}'), pg_temp.put('a', 't', -1);
  perform pg_temp.backlog(1500, 't', -1), pg_temp.park(), pg_temp.settle('ack', 'a');
  perform pg_temp.put('b', 't', 1), pg_temp.park(), pg_temp.pass(1), pg_temp.put('c', 'u');
  return next is(pg_temp.take(n => 1), 'b', o || ': an urgent job is next when a rate allows one');
end
$$;
select pg_temp.cases('fifo');
select pg_temp.cases('round_robin');

select pg_temp.restart('fifo'), pg_temp.backlog(2500, 't'), pg_temp.park();
select alter_queue('q', group_limit => unlimited());
select is(count(*), 2498::bigint, 'claims alone start all jobs when the limit is lifted')
from generate_series(1, 10) i, pg_temp.pass(2 + 0 * i) t, claim('q', 'w', 1000 + 0 * i) c;

select * from finish();
rollback;
