-- The line of the queues that wait for a named limit.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/costs.sql
select plan(37);

select set_limit('tokens', 100, '10 s');
select pg_temp.limited('big'), pg_temp.limited('small'), pg_temp.limited('urgent');
create function pg_temp.line() returns text[] language sql as $$
  select waiting from named_limits where name = 'tokens'
$$;

select pg_temp.put('small', '10 11 12 13 14 15 16 17 18 19');
select is(pg_temp.take('small', 3), '10 11 12', 'cheap jobs start');
select pg_temp.after(1), pg_temp.put('big', '80 81');
select is(pg_temp.take('big'), '', 'an expensive job does not fit');
select pg_temp.after(2);
select is(pg_temp.take('small'), '', 'other queues leave room for it');
select is(pg_temp.line(), '{big,small}', 'the queue that has waited longest is first');
select pg_temp.after(11);
select is(pg_temp.take('small'), '13', 'a later queue uses only the remaining room');
select is(pg_temp.take('big'), '80', 'the expensive job starts when the window allows');
select pg_temp.after(11.5), pg_temp.take('small');
select pg_temp.after(22);
select is(pg_temp.take('big'), '81', 'the queues take turns');
select is(pg_temp.take('small'), '14', 'so neither starves');

-- A start sends a queue to the end of the line.
select pg_temp.after(23), pg_temp.put('big', '99 98'), pg_temp.take('big');
select pg_temp.after(33);
select is(pg_temp.take('big'), '', 'a queue waits for an earlier one');
select pg_temp.after(33.1);
select is(pg_temp.take('small'), '15', 'which starts one job, and is then last');
select is(pg_temp.line(), '{big,small}', 'the line has changed');

-- Priority comes before waiting time.
select pg_temp.after(34), pg_temp.put('urgent', '50 60', priority => 1);
select is(pg_temp.take('urgent'), '50', 'a higher priority leaves no room for a lower one');
select is(pg_temp.line(), '{urgent,big,small}', 'and is first in line');
select pg_temp.put('big', '5', priority => 2);
select is(pg_temp.take('big'), '5', 'an urgent job passes the waiting job of its own queue');
select purge_queue('urgent'), purge_queue('big'), purge_queue('small');

-- A place holds other queues only while its job can be claimed.
create function pg_temp.wait_at(seconds numeric) returns void language sql as $$
  select purge_queue('big'), purge_queue('small');
  select pg_temp.after(seconds), pg_temp.put('small', '10 20'), pg_temp.take('small', 1);
  select pg_temp.put('big', '95'), pg_temp.take('big'), pg_temp.after(seconds + 1);
$$;
select pg_temp.wait_at(100);
select is(pg_temp.take('small'), '', 'the place holds');
select cancel(pg_temp.id('95'));
select is(pg_temp.take('small'), '20', 'a cancelled job holds no place');
select pg_temp.wait_at(200), suspend(pg_temp.id('95'));
select is(pg_temp.take('small'), '20', 'nor does a suspended job');
select pg_temp.wait_at(300), pause_queue('big');
select is(pg_temp.take('small'), '20', 'nor does a paused queue');
select resume_queue('big');
select pg_temp.wait_at(330), alter_queue('big', reset => '{limits}');
select is(pg_temp.take('big'), '95', 'a queue that leaves the limit starts its job');
select is(pg_temp.take('small'), '20', 'a running job holds no place');
select alter_queue('big', expires_in => '5 s', options => '{"limits": ["tokens"]}');
select pg_temp.settle('ack', '95'), pg_temp.wait_at(360);
select is(pg_temp.take('small'), '', 'a job that can expire holds its place');
select pg_temp.after(366);
select is(pg_temp.take('small'), '20', 'until it has expired');
select alter_queue('big', reset => '{expires_in}');
select pg_temp.wait_at(400), pg_temp.take('small');
select is(claim_delay_ms('small', 60000), 21000, 'a later queue sleeps until its own turn');
select pg_temp.after(411.9);
select is(pg_temp.take('small'), '', 'the consumer has a second to use its place');
select pg_temp.after(412);
select is(pg_temp.take('small'), '20', 'a queue without a consumer then loses it');

-- A job that another limit holds reserves room only for the window in which it can start.
select pg_temp.after(500), purge_queue('big'), set_limit('daily', 1, '100 s');
select alter_queue('big', options => '{"limits": ["daily", "tokens"]}');
select pg_temp.put('big', '1 100');
select is(pg_temp.take('big'), '1', 'a second limit is used up');
select pg_temp.put('small', '30');
select is(pg_temp.take('small'), '30', 'other queues use the shared limit meanwhile');
select pg_temp.after(595), pg_temp.put('small', '31');
select is(pg_temp.take('small'), '', 'until a start would delay the waiting job');
select pg_temp.after(601);
select is(pg_temp.take('big'), '100', 'which then gets both its limits');

-- A short window is not left idle while places end.
select pg_temp.after(700), purge_queue('small'), set_limit('fast', 1, '100 ms');
select pg_temp.limited('a', '{fast}'), pg_temp.limited('b', '{fast}');
select pg_temp.put('a', '1 2'), pg_temp.put('b', '3 4');
select pg_temp.take('a'), pg_temp.after(700.01), pg_temp.take('b');
select is(claim_delay_ms('b'), 210, 'the second queue sleeps for the start of the first');

select pg_temp.limited('c', '{fast}'), pg_temp.put('c', '5'), pg_temp.take('c');
select is(claim_delay_ms('c'), 320, 'and the third for that of the second');

-- Polling writes nothing.
select max(seq) as seq from limit_usage where name = 'fast' \gset
select pg_temp.after(700.02), pg_temp.take('a'), pg_temp.take('b');
select is(max(seq), :seq::bigint, 'an unchanged place is not written again')
from limit_usage where name = 'fast';

-- When room becomes free, a higher priority takes as much as its claim asks for.
select pg_temp.after(800), pg_temp.put('urgent', '100 21 22 23', priority => 1);
select pg_temp.take('urgent'), pg_temp.put('small', '24 25'), pg_temp.after(801);
select pg_temp.take('small'), pg_temp.after(811);
select is(pg_temp.take('small'), '', 'a lower priority that claims first gets nothing');
select is(claim_delay_ms('small'), 50, 'and tries again soon');
select is(pg_temp.take('urgent'), '21 22 23', 'the higher one gets all its jobs');
select is(pg_temp.take('small'), '24', 'the lower one gets the rest');

-- A claim that has no job to start must not keep other queues from the limit.
select set_limit('spare', 5, '1 s'), create_queue('busy'), enqueue('busy'), pg_temp.take('busy');
select alter_queue('busy', options => '{"limits": ["spare"]}'), pg_temp.take('busy');
select is(count(*), 0::bigint, 'a queue whose jobs are all running does not lock the limit')
from pg_locks l
where l.locktype = 'advisory' and l.pid = pg_backend_pid()
  and (l.classid::bigint << 32) | l.objid::bigint = _named_limit_lock_key('spare');

select * from finish();
rollback;
