-- A group with several slots is a tenant. tenant_backlogs.sql repeats some cases with more jobs
-- than one claim parks.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/tenants.sql
select plan(59);

create function pg_temp.cases(o text) returns setof text language plpgsql as $$
begin
  perform pg_temp.restart(o), pg_temp.put('a b c d e f', 't'), pg_temp.park();
  perform pg_temp.settle('retry', 'a'), pg_temp.settle('release', 'b', ', ''2 h''');
  return next is(pg_temp.take(), 'c d', o || ': a delayed retry or release frees its slot');
  perform pg_temp.settle('release', 'c'), pg_temp.settle('retry', 'd', ', null, ''0''');
  return next is(pg_temp.take(), 'c d', o || ': without a delay, a job keeps its position');
  perform pg_temp.pass(3601), pg_temp.put('g', 't'), pg_temp.settle('ack', 'c d');
  return next is(pg_temp.take(), 'e f', o || ': a retry does not pass the jobs that were due');
  perform pg_temp.settle('ack', 'e f');
  return next is(pg_temp.take(), 'a g', o || ': it precedes those that became due later');
  perform pg_temp.settle('release', 'a'), pg_temp.put('h', 't'), pg_temp.park();
  perform pg_temp.settle('release', 'g'), reschedule(pg_temp.id('g'), delay => '1 h');
  return next is(pg_temp.take(), 'h', o || ': a rescheduled job frees its slot');

  -- The same holds if no job is parked.
  perform pg_temp.restart(o), pg_temp.put('a b', 't'), pg_temp.take();
  perform pg_temp.settle('release', 'a b'), pg_temp.pass(1);
  return next is(pg_temp.take(), 'a b', o || ': released jobs use no slots');
  perform pg_temp.settle('ack', 'b'), pg_temp.settle('retry', 'a');
  perform pg_temp.put('c d', 't'), pg_temp.pass(3601);
  return next is(pg_temp.take(), 'c d', o || ': a retry follows the jobs enqueued in its delay');

  perform pg_temp.restart(o), alter_queue('q', expires_in => '1 h'), pg_temp.put('a b c d', 't');
  return next is(pg_temp.park(), 'a b', o || ': jobs that can expire start');
  perform pg_temp.put('e', 't', 1), pg_temp.park(), pg_temp.settle('ack', 'a');
  return next is(pg_temp.take(), 'e', o || ': they are unparked by priority');
  perform pg_temp.settle('ack', 'b');
  return next is(pg_temp.take(), 'c', o || ': and then by position');

  perform pg_temp.restart(o), pg_temp.put('a b c', 't', -1), pg_temp.put('d', 't');
  perform pg_temp.put('e', 't', 1);
  return next is(pg_temp.take(), 'e d', o || ': queued jobs start by priority');

  perform pg_temp.restart(o), pg_temp.put('a b', 't'), pg_temp.backlog(15, 't'), pg_temp.park();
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

  perform pg_temp.restart(o), pg_temp.backlog(20, 't', -1), pg_temp.put('a b', 'u');
  perform pg_temp.put('c', 't', 1);
  return next is(pg_temp.take(n => 3), 'c a b', o || ': an urgent job lends no priority');

  perform pg_temp.restart(o), pg_temp.put('a', 't', 1), pg_temp.put('b', 't');
  perform pg_temp.put('c', 'u', -1);
  return next is(pg_temp.take(n => 2), 'a b', o || ': one claim takes several priorities in order');

  perform pg_temp.restart(o), pg_temp.put('a b c', 't'), pg_temp.park();
  perform pg_temp.put('d', 't', 1), pg_temp.park(), pg_temp.settle('release', 'a');
  return next is(pg_temp.take(), 'd', o || ': a released job does not pass a more urgent one');
  perform pg_temp.settle('ack', 'd');
  return next is(pg_temp.park(), 'a', o || ': it keeps its position within its priority');

  -- Older jobs have no hint, because their lane was the lowest when they were parked.
  perform pg_temp.restart(o), pg_temp.put('a b c', 't'), pg_temp.park(), pg_temp.pass(1);
  perform pg_temp.put('d', 't', -1), pg_temp.put('e', 't'), pg_temp.park();
  perform pg_temp.settle('ack', 'a');
  return next is(pg_temp.take(), 'c',
    o || ': a hint lets no job pass an older one of its priority');

  perform pg_temp.restart(o, '{"group_rate_limit": 1}'), pg_temp.put('a', 't', -1);
  perform pg_temp.backlog(15, 't', -1), pg_temp.park(), pg_temp.settle('ack', 'a');
  perform pg_temp.put('b', 't', 1), pg_temp.park(), pg_temp.pass(1), pg_temp.put('c', 'u');
  return next is(pg_temp.take(n => 1), 'b', o || ': an urgent job is next when a rate allows one');

  perform pg_temp.restart(o), pg_temp.put('a b', 't', -1), pg_temp.put('c', 't', 1);
  return next is(pg_temp.take_group(), 'c a b', o || ': a batch begins with the urgent jobs');

  -- Changes between a sequence and a tenant.
  perform pg_temp.restart(o), set_group_limits('q', 't', group_limit => 1);
  perform pg_temp.put('a b c d', 't'), pg_temp.put('e', 't', 1), pg_temp.park();
  perform pg_temp.settle('retry', 'a');
  return next is(pg_temp.park(), '', o || ': a sequence waits for its retry');
  perform set_group_limits('q', 't');
  return next is(cardinality(string_to_array(pg_temp.park(), ' ')), 2,
    o || ': as a tenant, it uses all its slots');
  perform retry(j.job_id, j.token) from jobs j where j.state = 'running';
  perform set_group_limits('q', 't', group_limit => 1), pg_temp.pass(7200);
  return next is(
    (select sum((select count(*) from pop('q', 10 + i))) from generate_series(1, 5) i), 5::numeric,
    o || ': as a sequence again, it runs all its jobs');
end
$$;
select pg_temp.cases('fifo');
select pg_temp.cases('round_robin');

-- A tenant gets its turns although it has older jobs of a lower priority.
create function pg_temp.turns(older integer) returns bigint language sql as $$
  select pg_temp.restart('round_robin'), pg_temp.backlog(1200, 't');
  select pg_temp.backlog(older, 'u', -1), pg_temp.pass(1), pg_temp.backlog(20, 'u');
  select count(*) filter (where p.group_key = 'u' and p.priority = 0)
  from generate_series(1, 20) i, pop('q', 1 + 0 * i) p;
$$;
select is(pg_temp.turns(1), 10::bigint, 'with one such job');
select is(pg_temp.turns(300), 10::bigint, 'with a backlog of them');

-- The released jobs x and y do not make the tenant full.
select pg_temp.restart('round_robin'), pg_temp.put('x y', 'u', -1), pg_temp.take();
select pg_temp.settle('release', 'x y'), pg_temp.backlog(300, 'u', -1), pg_temp.pass(1);
select pg_temp.backlog(400, 't'), pg_temp.pass(1), pg_temp.put('a', 'u'), pg_temp.pass(1);
select pg_temp.put('b', 'u', -1), pg_temp.pass(1);
select is(count(*), 1::bigint, 'also between older and newer ones')
from generate_series(1, 2) i, pop('q', 1 + 0 * i) p where p.payload = '"a"';

select pg_temp.restart('round_robin'), pg_temp.backlog(1200, 't'), pg_temp.backlog(5, 'u', -1);
select pg_temp.pass(1), pg_temp.put('a b', 'u'), pg_temp.pass(1);
select is(array_agg(p.payload #>> '{}' order by i), '{a,b}', 'its urgent jobs keep their order')
from generate_series(1, 4) i, pop('q', 1 + 0 * i) p where p.group_key = 'u';

-- On a running clock, a released job is due slightly before the release ends.
\ir ../support/clock.sql
select pg_temp.restart('fifo'), pg_temp.put('a b c', 't'), pg_temp.park(), pg_temp.pass(10);
select pg_temp.settle('release', 'a'), pg_temp.settle('ack', 'b');
select pg_temp.pass(10), _advance_heads(id) from queue where current;
select pg_temp.pass(10), pg_temp.swept();
select ok((select tail > _group_position(j) from _watermark(j.lane_id)),
  'the tail can pass the position of a released job')
from job j where j.payload = '"a"';
select is(pg_temp.take(), 'a c', 'that job still starts first');

select pg_temp.restart('fifo'), pg_temp.put('a b c d e f', 't'), pg_temp.park();
select pg_temp.settle('ack', 'a b');
select is(pg_temp.take_group(), 'c d e f', 'a batch includes the jobs that its claim has unparked');

select * from finish();
rollback;
