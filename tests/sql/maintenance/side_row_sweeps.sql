-- A sweep deletes the deadlines of a live job's earlier attempts.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(1);

select create_queue('q', visibility_timeout => '1 day', options => '{"max_run_time": "1 min"}');
select enqueue('q');
select release(job_id, token) from claim('q', 'w');
select alter_queue('q', reset => '{max_run_time}');
select claim('q', 'w');
select set_config('test.ahead', '7 hours', true);
select sweep();
select is_empty('table run_limit', 'the deadline of an earlier attempt is deleted');

select * from finish();
rollback;
