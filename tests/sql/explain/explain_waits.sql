-- What explain_job, doctor and the statistics report about jobs that sleep or wait for a signal.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(15);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.why(job_id bigint) returns text language sql as $$
  select string_agg(concat_ws(' ', reason, until - _now()), ', ')
  from explain_job(job_id) where reason <> 'no live worker';
$$;
select create_queue('q', visibility_timeout => '1 hour');
select enqueue('q', headers => '{"task": "t"}', group_key => 'g');
select enqueue('q');
select enqueue('q', group_key => 'g');
select retry(job_id, token, 'unknown task t', '0') from claim('q', 'w');
select pg_temp.later('1 second');
select claim('q', 'w', 5);
select wait_for(1, 2, 'review', signal => 'approved'), wait_for(2, 1, 'nap', '3 hours');

select is(pg_temp.why(1), 'wait', 'a wait without a deadline has no end, even after a retry');
select is(
  (select detail from explain_job(1) limit 1),
  '"review" waits for the signal "approved" and has no deadline', 'the detail has both names');
select is(pg_temp.why(2), 'wait 03:00:00', 'a wait ends at its deadline');
select is(pg_temp.why(3), 'group', 'the next job of the group gets no time from the wait');

select pg_temp.later('2 hours');
select is(
  (select (ready, scheduled, waiting, running, oldest_ready)::text from queue_stats('q')),
  '(0,2,1,0,)', 'waiting jobs are scheduled, and do not age');
select is(
  (select b::text from _backlog((_find_queue('q')).id, 100, _now()) b), '(0,)',
  'the series samples no backlog');
select is_empty(
  $$select finding from doctor() where subject = 'queue "q"'$$, 'doctor reports nothing');

select suspend(2);
select is(pg_temp.why(2), 'suspended, wait 01:00:00', 'a suspended job still waits');
select resume(2);
select reschedule(2, delay => '10 minutes');
select is(pg_temp.why(2), 'wait 01:00:00, scheduled 00:10:00', 'a new run time is a second reason');
select reschedule(2, delay => '3 hours');
select pg_temp.later('2 hours');
select is(pg_temp.why(2), 'scheduled 01:00:00', 'and the only one after the deadline');

select promote(1);
select is(pg_temp.why(1), 'ready', 'a promoted job is ready');
select wait_for(job_id, token, 'review') from claim('q', 'w');
select is(pg_temp.why(1), 'wait', 'and waits again');
select signal(1, 'approved');
select is(pg_temp.why(1), 'ready', 'a signal ends the reason');
select is((select oldest_ready from queue_stats('q')), '0', 'the job ages from the signal');
select retry(job_id, token, 'failed', '1 minute') from claim('q', 'w');
select is(pg_temp.why(1), 'backoff 00:01:00', 'a wait whose signal has come is no reason');

select * from finish();
rollback;
