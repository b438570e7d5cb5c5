-- doctor: findings about queues. Tests that need two sessions are in
-- tests/python/schema/test_doctor.py.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/no_catalog_checks.sql
select plan(19);

-- Findings about the queues, not about the server. monitor.sql tests 'no live worker'.
create function pg_temp.found() returns setof text language sql as
  $$ select concat_ws(': ', severity, finding, subject) from pgq_sql.doctor()
     where subject like 'queue %' and finding <> 'no live worker' $$;

select is_empty('select pg_temp.found()', 'no queues, no findings');
select create_queue('q', visibility_timeout => '10 s'), create_queue('idle'), create_queue('quiet');
select enqueue('q', delay => '1 h');
select enqueue('q', '"first"', visibility_timeout => '10 min');
select is_empty('select pg_temp.found()', 'a new job causes no finding');

-- A backlog, a paused queue.
select set_config('test.ahead', '4 min', true);
select is_empty('select pg_temp.found()', 'a wait of four minutes is not a backlog');
select set_config('test.ahead', '6 min', true);
select results_eq(
  'select pg_temp.found()', $$ values ('warning: backlog: queue "q"') $$,
  'a wait of six minutes is a backlog');
select results_eq(
  $$ select detail ~ '^1 ready, the first for 00:0[56]:\d\d$', hint <> ''
     from doctor() where finding = 'backlog' $$,
  $$ values (true, true) $$, 'the finding has a count, an age and a hint');
select pause_queue('q');
select results_eq(
  'select pg_temp.found()', $$ values ('info: paused with jobs waiting: queue "q"') $$,
  'a backlog in a paused queue is only informational');
select resume_queue('q');
select claim('q', 'w');
select is_empty('select pg_temp.found()', 'running jobs are not a backlog');

-- Expired leases that were not swept.
select set_config('test.ahead', '16 min 30 s', true);
select is_empty('select pg_temp.found()', 'a lease expired for 30 s is not reported');
select set_config('test.ahead', '17 min 30 s', true);
select ok(
  'error: nobody sweeps: queue "q"' in (select pg_temp.found()),
  'a lease expired for 90 s is reported');
select sweep();
select is_empty('select pg_temp.found()', 'a sweep clears the finding');
select enqueue('idle', visibility_timeout => '1 s');
select claim('idle', 'w');
select set_config('test.ahead', '19 min', true);
select ok(
  'error: nobody sweeps: queue "idle"' in (select pg_temp.found()), 'every queue is checked');
delete from mark;
select ok(
  'error: nobody sweeps: queue "idle"' in (select pg_temp.found()),
  'a lane without a watermark is checked');
select sweep();

-- This transaction is an open producer that holds back the tail watermark of an empty lane.
select is_empty(
  $$ select from doctor() where finding = 'open producer' $$, 'a recent tail is not reported');
insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
select _lane_id(id), _now(), 0, _now() - interval '2 min', 0, _now(), _now(), true
from queue where name in ('q', 'quiet');
update job set run_at = _now() - interval '3 min' where payload = '"first"';
select is_empty(
  $$ select from doctor() where finding = 'open producer' $$,
  'a tail held by a job is not reported');
delete from job;
select results_eq(
  'select pg_temp.found()', $$ values ('warning: open producer: queue "q"') $$,
  'a tail held by a producer is reported');
select is(
  (select count(*) from doctor() where subject = 'queue "quiet"'), 0::bigint,
  'an old tail without a producer is not reported');
select enqueue('q');
select matches(
  (select detail from doctor() where finding = 'open producer'),
  format('^priority 0, since .*, pids %s$', pg_backend_pid()),
  'the finding names the producer''s pid');

-- Settings.
select is_empty(
  $$ select from doctor() where finding = 'autovacuum is off' and subject = 'track_counts' $$,
  'track_counts is on');
set local track_counts = off;
select results_eq(
  $$ select severity, subject from doctor() where finding = 'autovacuum is off' $$,
  $$ values ('error', 'track_counts') $$, 'track_counts = off disables autovacuum');

select * from finish();
rollback;
