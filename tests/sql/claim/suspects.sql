-- Jobs whose leases keep expiring are claimed apart, so that only the one that crashes dies.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_history_sweep.sql
select plan(26);
select setseed(0);

create function pg_temp.later() returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + '10 min')::text, true);
  select sweep();
$$;

create function pg_temp.fill(queue text, n integer) returns void language sql as $$
  select enqueue(queue, to_jsonb(queue || i)) from generate_series(1, n) i
$$;

create function pg_temp.claimed(queue text, worker text) returns integer language sql as $$
  select count(*) from claim(queue, worker, 100)
$$;

-- A consumer that crashes whenever it holds the queue's first job. Returns the dead jobs.
create function pg_temp.consume(name text) returns text language plpgsql as $$
declare
  held text;
begin
  perform pg_temp.fill(name, 20);
  for i in 1..100 loop
    held := pg_temp.take(name, 100);
    if held !~ (name || '1\M') then
      perform pg_temp.settle('ack', held);
    end if;
    perform pg_temp.later();
    exit when not exists (select from jobs where queue = name);
  end loop;
  return (select string_agg(concat(payload #>> '{}', ':', state), ' ') from all_jobs where queue = name);
end
$$;

select create_queue('plain', keep_done => '0'), create_queue('three', keep_done => '0', max_attempts => 3),
  create_queue('limited', keep_done => '0', max_running => 50);
select is(pg_temp.consume('plain'), 'plain1:dead', 'only the job that crashes its worker dies');
select is(pg_temp.consume('three'), 'three1:dead', 'three attempts are enough');
select is(pg_temp.consume('limited'), 'limited1:dead', 'the same holds under a limit');

select create_queue('q', keep_done => '0', max_attempts => 10), create_queue('r', keep_done => '0', rate_limit => 6, rate_interval => '5 min');
select create_queue('s', keep_done => '0');
select pg_temp.fill('s', 1), pg_temp.fill('q', 10), pg_temp.fill('r', 6);
select pg_temp.claimed('q', 'w'), pg_temp.claimed('r', 'w'), pg_temp.claimed('s', 'w'), pg_temp.later();
select is((select count(*) from suspect), 0::bigint, 'the rows of ended jobs are removed');
select is(pg_temp.claimed('q', 'w'), 10, 'after one crash all jobs are claimed together');
select pg_temp.claimed('r', 'w'), pg_temp.claimed('s', 'w'), pg_temp.later();
select is(pg_temp.take('q', 5), 'q1 q2 q3 q4', 'after two a worker gets four');
select results_eq(
  $$ select state, attempt, run_at <= _now() + '1 s' from jobs where payload = '"q5"' $$,
  $$ values ('scheduled', 2, true) $$,
  'the next is postponed briefly and keeps its attempt');
select is(pg_temp.take('s'), '', 'the limit applies across queues');
select is((select count(*) from claim('q', 'v', 3)), 3::bigint, 'another worker has its own limit');
select pg_temp.settle('ack', 'q1'), enqueue('q', '"new"');
select is(pg_temp.take('q'), 'q9 new', 'an ack makes room, and other jobs are not limited');
select is(pg_temp.claimed('r', 'x'), 4, 'a queue with a rate limit separates them too');
select pg_temp.fill('r', 5);
select is(pg_temp.claimed('r', 'x'), 2, 'postponed jobs do not count towards the rate');
select pg_temp.settle('retry', 'q6 q7 q8', $$, delay => '0'$$);
select is(pg_temp.take('q'), 'q6 q7 q8', 'a job that failed normally is no longer a suspect');
select pg_temp.settle('ack', 'q6 q7 q8 new'), cancel(pg_temp.id('q5')), cancel(pg_temp.id('q10'));
select pg_temp.later();
select is(pg_temp.take('q', 2), 'q2', 'after three crashes a worker gets one');
select is(pg_temp.take('s'), '', 'and no other suspect while it holds that one');
select is((select count(*) from pop('q', 10)), 2::bigint, 'pop is not limited');

select create_queue('g', keep_done => '0');
select pg_temp.put_group('a b c d e f', 'k', 'g');
select pg_temp.take_group('g'), pg_temp.later();
select is(pg_temp.take_group('g'), 'a b c d e f', 'a batch is repeated after one crash');
select pg_temp.later(), pg_temp.put_group('z', 'k', 'g');
select is(pg_temp.take_group('g'), 'a b c d', 'it is split after two');
select pg_temp.settle('ack', 'a b c d');
select is(pg_temp.take_group('g'), '', 'no later job of the group overtakes the rest');
select pg_temp.later();
select is(pg_temp.take_group('g', 2), 'e f', 'the rest follows in order');
select pg_temp.settle('ack', 'e f');
select is(pg_temp.take_group('g'), 'z', 'and then the group continues');

insert into suspect select -i, 3, 4, _now(), 'old' from generate_series(1, 1500) i;
select _record_suspects('{}');
select is((select count(*) from suspect where job_id < 0), 500::bigint,
  'a sweep examines a limited number of rows');
select create_queue('t', keep_done => '0'), pg_temp.fill('t', 1);
select pg_temp.claimed('t', 'old'), pg_temp.later();
select pg_temp.claimed('t', 'old'), pg_temp.later();
insert into suspect values (0, 3, 4, _now(), 'old');
select pg_temp.claimed('t', 'old');
select is((select count(*) from suspect where holder = 'old'), 1::bigint,
  'a claim removes the rows of its worker''s ended jobs');

select create_queue('u', keep_done => '0'), pg_temp.fill('u', 2);
update job set last_error = 'lease expired' where payload in ('"u1"', '"u2"');
insert into suspect select job_id, 1, 1, _now() from jobs where queue = 'u';
select claim('u', 'slow', 1, '1 s');
select pg_temp.at((_now() + '2 s')::text), pg_temp.skip_maintenance('u');
select is(pg_temp.claimed('u', 'slow'), 1, 'an expired lease does not count towards the limit');

select set_limit('starts', 100, '1 min');
select create_queue('named', max_attempts => 10, options => '{"limits": ["starts"]}');
select pg_temp.fill('named', 6);
select pg_temp.claimed('named', 'n'), pg_temp.later() from generate_series(1, 2);
select is(pg_temp.claimed('named', 'n'), 4, 'a claim under a named limit releases suspects too');
select is(used::integer, 4, 'the limit counts only the jobs that it returns') from named_limits;

select * from finish();
rollback;
