-- The searches of history that its indexes narrow.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(8);

-- The coverage test runs all files in one database, where rolled-back rows still occupy pages.
truncate job, dead_job, done_job;

-- The old jobs exceed the first step of the scan by id.
select create_queue('q', keep_done => '7 days');
select count(*) from enqueue_many('q', array_fill('"old"'::jsonb, '{900}'));
select count(*) from (
  select ack_many(array_agg(job_id), array_agg(token)) from claim('q', 'w', 900)) acked;
select cancel(job_id) from enqueue('q', '"cancelled"');
select enqueue('q', '"late"');
select set_config('test.ahead', '2 hours', true);
select enqueue('q', '"new"');
select ack(job_id, token) from claim('q', 'w', 2);

select is(
  (select string_agg(payload #>> '{}', ' ') from find_jobs(filter::jsonb)), expected, filter)
from (values
  ('{"state": "cancelled"}', 'cancelled'),
  ('{"state": "cancelled", "newer_than": "1 hour"}', null),
  ('{"state": "done", "ended_within": "1 hour"}', 'late new'),
  ('{"state": "done", "newer_than": "1 hour"}', 'new'),
  ('{"queue": "q", "newer_than": "1 hour"}', 'new')
) cases (filter, expected);

-- An index that yields too many jobs leaves the search to the scan.
select is(count_matching('{"state": "done", "ended_within": "3 hours"}', 1000), 902::bigint);
select is(count_matching('{"state": "done", "newer_than": "3 hours"}', 1000), 902::bigint);

select is_empty('select from estimate_jobs(history => true)', 'small tables need no estimate');

select * from finish();
rollback;
