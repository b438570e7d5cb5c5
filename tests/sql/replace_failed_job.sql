-- What a replacement does to the backoff and the retries of the job before it.
begin;
set local search_path = pgq_sql, tap, public;
\ir support/frozen_clock.sql
\ir support/helpers.sql
select plan(7);

select create_queue('q', retry_delay => '1 min');
select enqueue('q', '"old"', dedup_key => 'k');
select pg_temp.take(), pg_temp.settle('retry', 'old');
select enqueue('q', '"new"', dedup_key => 'k', dedup_mode => 'replace');
select is(pg_temp.take(), 'new', 'a replacement does not wait for the backoff');

select pg_temp.settle('retry', 'new');
select enqueue('q', '"late"', dedup_key => 'k', dedup_mode => 'replace', delay => '1 h');
select enqueue('q', '"later"', dedup_key => 'k', dedup_mode => 'replace');
select is((select run_at from jobs), _now() + '1 h', 'it keeps a delay that was set afterwards');

select enqueue('q', '"old"', dedup_key => 'moved', delay => '1 h', options => '{"attempt": 2}');
select enqueue('q', '"new"', dedup_key => 'moved', dedup_mode => 'replace');
select is(pg_temp.take(), '', 'an initial attempt count does not make a delay a backoff');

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

select * from finish();
rollback;
