-- What a replacement does to the delay and the retries of the job before it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(8);

select create_queue('q', retry_delay => '1 min');
select enqueue('q', '"asked"', dedup_key => 'asked');
select retry(job_id, token, delay => '1 h') from claim('q', 'w');
select enqueue('q', '"new"', dedup_key => 'asked', dedup_mode => 'replace');
select is((select run_at from jobs where dedup_key = 'asked'), _now() + '1 h',
  'a replacement keeps the delay that retry was given');

select (enqueue('q', '"moved"', dedup_key => 'moved')).job_id as id \gset
select retry(job_id, token) from claim('q', 'w');
select reschedule(:id, delay => '1 day');
select enqueue('q', '"new"', dedup_key => 'moved', dedup_mode => 'replace');
select is((select run_at from jobs where job_id = :id), _now() + '1 day',
  'it keeps the time that reschedule gave a failed job');

select enqueue('q', '"now"', dedup_key => 'moved', dedup_mode => 'replace', delay => '0');
select is(pg_temp.take(), 'now', 'a delay of 0 ends the wait');
select pg_temp.settle('ack', 'now');

select enqueue('q', '"first"', dedup_key => 'g', group_key => 'g');
select pg_temp.take();
select is(
  (enqueue('q', '"second"', dedup_key => 'g', group_key => 'g', dedup_mode => 'replace')).outcome,
  'inserted', 'a running job gets a successor');
select pg_temp.settle('retry', 'first');
select is(pg_temp.take(), '', 'in a group, the successor waits during the backoff');
select pg_temp.at((_now() + '2 min')::text);
select is(pg_temp.take(), 'first', 'the retry runs first');
select pg_temp.settle('ack', 'first');
select is(pg_temp.take(), 'second', 'the latest payload runs last');

select enqueue('q', '"old"', dedup_key => 'e', group_key => 'e', expires_in => '1 day');
select retry(job_id, token, delay => '1 h') from claim('q', 'w') where group_key = 'e';
select enqueue('q', '"new"', dedup_key => 'e', group_key => 'e', dedup_mode => 'replace');
select is((select run_at from jobs where dedup_key = 'e'), _now() + '1 h',
  'it keeps the delay of a slot holder that has not expired yet');

select * from finish();
rollback;
