-- wait_for_any and restart_attempts.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(35);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.wait(
  name text, signals text[], timeout interval default null, until timestamptz default null,
  options jsonb default '{}'
) returns text language sql as $$
  select concat_ws(' ', w.outcome, w.signal, w.value)
  from job j, wait_for_any(j.id, j.token, name, signals, timeout, until, options) w where j.id = 1;
$$;
create function pg_temp.claimed() returns text language sql as $$
  select string_agg(job_id || '/' || attempt, ' ' order by job_id) from claim('q', 'w', 10);
$$;
select create_queue('q', visibility_timeout => '1 day', max_attempts => 2);
select enqueue('q');
select claim('q', 'w');

select signal(1, 'b', '2'), pg_temp.later('1 s'), signal(1, 'a', '1');
select is(pg_temp.wait('first', '{a,b,c}'), 'signalled b 2', 'the earliest signal wins');
select is(pg_temp.wait('first', null, '-1 s'), 'signalled b 2', 'a replay ignores its arguments');
select is((wait_for(1, 1, 'first', '-1 s', '')).value, '2', 'also in wait_for');
select is(
  (select (signal, value)::text from get_steps(1) where name = 'first'), '(b,2)',
  'get_steps shows the winner');
select is(pg_temp.wait('second', '{b,a}'), 'signalled a 1', 'the other signal stays available');
select is(
  pg_temp.wait('past', '{x}', until => _now() - interval '1 day'), 'timed out',
  'a past time ends the wait');

select is(pg_temp.wait('third', '{c,d}'), 'waiting', 'a wait releases the job');
select is(signal(1, 'e'), 'stored', 'another signal does not wake it');
select is(pg_temp.claimed(), null, 'so it does not run');
select is(signal(1, 'd', '4'), 'delivered', 'any of its signals does');
select is(pg_temp.claimed(), '1/1', 'without using an attempt');
select is(pg_temp.wait('third', '{z}'), 'signalled d 4', 'the stored signals apply');

select is(
  pg_temp.wait('left', '{l}', '1 h', options => '{"release": false}'), 'pending',
  'a wait can begin under the lease');
select is(
  pg_temp.wait('right', '{r}', '2 h', options => '{"beside": ["left", "past"]}'), 'waiting',
  'another wait releases the job');
select is((select run_at - _now() from job), '1 h', 'until the earliest deadline');
select pg_temp.later('1 h');
select claim('q', 'w');
select is(
  pg_temp.wait('right', '{r}', options => '{"beside": ["left"]}'), 'waiting',
  'a call ends only its own wait');
select is(pg_temp.claimed(), '1/1', 'but the job is due if a listed wait can end');
select pg_temp.wait('right', '{r}');
select is((select run_at - _now() from job), '1 h', 'a wait that is not listed has no effect');
select is(signal(1, 'r'), 'delivered', 'the signal wakes the job');
select claim('q', 'w');

select throws_ok($$select pg_temp.wait('bad', '{}')$$, '22023');
select throws_ok($$select pg_temp.wait('bad', '{a,null}')$$, '22023');
select throws_ok($$select pg_temp.wait('bad', array_fill('a'::text, '{101}'))$$, '22023');
select throws_ok($$select pg_temp.wait('bad', '{a}', '1 s', now())$$, '22023');
select throws_ok($$select pg_temp.wait('bad', '{a}', until => 'infinity')$$, '22023');
select throws_ok($$select pg_temp.wait('bad', '{a}', options => '{"sleep": 1}')$$, '22023');
select throws_ok($$select pg_temp.wait('bad', '{a}', options => '{"beside": ["no"]}')$$, '22023');
select throws_ok($$select pg_temp.wait('bad', '{a}', options => '{"other": 1}')$$, 'JQ005');

select retry(id, token, 'one', '0') from job;
select is(pg_temp.claimed(), '1/2', 'the job is in its last attempt');
insert into suspect values (1, 2, 1, _now(), 'w');
select is(restart_attempts(1, 0), 'lost', 'a stale token restarts nothing');
select is(restart_attempts(9, 1), 'gone', 'nor does a missing job');
select is(restart_attempts(id, token), 'restarted', 'the attempts restart') from job;
select is_empty('table suspect', 'the job is no longer a suspect');
select retry(id, token, 'two', '0') from job;
select is(pg_temp.claimed(), '1/2', 'it has another attempt');
select is(
  (select string_agg(attempt || ' ' || error, ', ' order by number) from job_errors),
  '1 one, 1 two', 'and keeps its error history');

select pg_temp.later('1 day');
select is(restart_attempts(id, token), 'lost', 'an expired lease restarts nothing') from job;

select * from finish();
rollback;
