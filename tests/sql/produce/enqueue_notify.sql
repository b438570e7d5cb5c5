-- A new job notifies idle consumers only if it is due soon.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/notify.sql
select plan(2);
select create_queue('q'), pg_temp.notified();

select enqueue('q', group_key => 'a');
select is(pg_temp.notified(), 'q', 'a grouped job that is due notifies');
select enqueue('q', group_key => 'b', delay => '1 hour');
select is(pg_temp.notified(), '', 'a grouped job that is due in an hour does not');

select * from finish();
rollback;
