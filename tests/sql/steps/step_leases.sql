-- The calls that record failed steps or wait for children need the job's lease, and reopen_step
-- needs a job without one.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(11);

create function pg_temp.outcomes(token bigint) returns text[] language sql as $$
  select array[
    begin_step(1, token), (fail_step(1, token, 'late', 1)).outcome,
    (wait_for_children(1, token)).outcome, rerun_for_children(1, token)]
$$;
select create_queue('q', visibility_timeout => '1 hour'), create_queue('parts');
select enqueue('q');
select release(job_id, token) from claim('q', 'w');
select claim('q', 'w');
select enqueue('parts', parent_id => 1);

select is(pg_temp.outcomes(1), '{lost,lost,lost,lost}', 'the token of an earlier claim is refused');

select is((fail_step(1, 2, 'charge', 3)).attempts, 1, 'a failure counts');
select is((fail_step(1, 2, 'charge', 3)).attempts, 1, 'a repeated call does not');
select release(1, 2);
select ack(job_id, token) from claim('parts', 'w');
select claim('q', 'w');
select is((fail_step(1, 3, 'charge', 3)).attempts, 2, 'a failure after the next claim does');
select is(
  (select failed_at from get_step_failures(1)), _now(), 'the failure has the time of the call');
select is(begin_step(1, 3), 'begun', 'the holder of the lease begins a step');
select is(reopen_step(1, 'charge'), 'running', 'a step is not reopened during the lease');

select enqueue('parts', parent_id => 1);
select set_config('test.ahead', '1 hour', true);
select is(pg_temp.outcomes(3), '{lost,lost,lost,lost}', 'an expired lease is refused');
select results_eq(
  'select attempts from get_step_failures(1)', array[2], 'the refused calls record no failure');
select is(reopen_step(1, 'charge'), 'reopened', 'a step is reopened once the lease has expired');
select is_empty('select from get_step_failures(1)', 'its failures are deleted');

select * from finish();
rollback;
