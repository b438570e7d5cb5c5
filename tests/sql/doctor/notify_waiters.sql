-- doctor reports waits for the lock of NOTIFY only if they last. One session cannot cause such
-- waits, so a sequence of counts replaces the server's.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/no_catalog_checks.sql
select plan(3);

create temp sequence samples;
grant usage on samples to public;
create or replace function _notify_waiters() returns integer language sql as $$
  select case when nextval('pg_temp.samples') <= current_setting('test.busy')::integer
    then 4 else 0 end
$$;
create function pg_temp.finding(busy_samples integer) returns text language sql as $$
  select setval('pg_temp.samples', 1, false), set_config('test.busy', busy_samples::text, true);
  select detail from doctor() where finding = 'commits wait for NOTIFY';
$$;

select is(pg_temp.finding(2), null, 'a short burst is not reported');
select is(pg_temp.finding(100),
  'on average, 4 sessions waited for the lock of NOTIFY during 2 seconds', 'lasting waits are');
set local application_name = 'pgq-router';
select is(pg_temp.finding(100), null, 'a shard does not make its router wait for the samples');

select * from finish();
rollback;
