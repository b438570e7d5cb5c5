-- sweep: lease recovery, expiry, retention and jobs behind the watermark.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(22);
select create_queue('q', max_attempts => 2, visibility_timeout => '10 s', keep_dead => '1 day');

select results_eq(
  $$ select task, count from sweep() $$,
  $$ values ('recovered', 0::bigint), ('exhausted', 0), ('late', 0), ('expired', 0), ('purged', 0),
    ('stranded', 0), ('dropped', 0), ('fired', 0), ('history', 0) $$,
  'an idle sweep reports zero for each task');
select throws_ok($$ select sweep(null) $$, '22023', null, 'n null is rejected');
select throws_ok($$ select sweep(-1) $$, '22023', null, 'n negative is rejected');

-- Expired leases, with and without attempts left.
select enqueue_many('q', array_fill('{}'::jsonb, array[3]));
select claim('q', 'w', 3);
select set_config('test.ahead', '11 s', true);
select is(pg_temp.swept(2), '{"recovered": 2}', 'a sweep recovers at most n jobs');
select is(pg_temp.swept(), '{"recovered": 1}', 'the next sweep recovers the rest');
select results_eq(
  $$ select distinct state, attempt, last_error, worker from jobs $$,
  $$ values ('ready', 1, 'lease expired', null::text) $$,
  'recovered jobs are ready and have used an attempt');
select claim('q', 'w', 3);
select set_config('test.ahead', '22 s', true);
select is(pg_temp.swept(), '{"exhausted": 3}', 'jobs on their last attempt die');
select results_eq(
  $$ select distinct reason, error, attempt from dead_jobs $$,
  $$ values ('max attempts exceeded', 'lease expired', 2) $$,
  'the reason and error are recorded');

-- Retention.
select set_config('test.ahead', '1 day 21 s', true);
select is(pg_temp.swept(), null, 'dead jobs are kept for keep_dead');
select set_config('test.ahead', '1 day 23 s', true);
select is(pg_temp.swept(2), '{"purged": 2}', 'a sweep then purges at most n');
select is(pg_temp.swept(), '{"purged": 1}', 'the next sweep purges the rest');

-- Expiry of a ready, a running and a scheduled job.
select enqueue('q', '"waits"', expires_in => '1 min');
select enqueue('q', '"runs"', expires_in => '1 min', priority => 1, visibility_timeout => '1 h');
select enqueue('q', '"later"', expires_in => '1 min', delay => '1 h');
select is((select payload from claim('q', 'w')), '"runs"', 'one of them runs');
select set_config('test.ahead', '1 day 84 s', true);
select is_empty($$ select claim('q', 'w', 10) $$, 'an expired job is not claimed, swept or not');
select is(
  (select coalesce(pg_temp.swept(), '{}')), '{}', 'that claim has swept already');
select results_eq(
  $$ select payload, reason from dead_jobs order by payload #>> '{}' $$,
  $$ values (jsonb '"runs"', 'expired'), ('"waits"', 'expired') $$,
  'the ready and the running job are dead');
select is((select count(*) from jobs), 1::bigint, 'expires_in counts from the run time');

-- Setting the clock back can leave a job behind the watermark.
delete from job;
select enqueue('q', '"above"');
select claim('q', 'w');
select set_config('test.ahead', '2 days', true);
select enqueue('q', '"next"');
select claim('q', 'w');
update job set lease_until = null, run_at = run_at - interval '1 hour' where payload = '"above"';
select is(
  (pg_temp.swept() ->> 'late')::int, 1, 'sweep finds a job far behind the watermark');
select ok(
  exists (select from claim('q', 'w', 10) where payload = '"above"'), 'the job is then claimed');

-- Sweeps run by claims start at the oldest live job and must include it.
select create_queue('oldest');
create function pg_temp.recovered(later interval)
returns bigint
language plpgsql
as $$
declare
  lane constant bigint := (select l.id from lane l order by l.id desc limit 1);
begin
  perform set_config('test.ahead', (interval '1 year' + later)::text, true);
  perform _advance_heads(_queue_of(lane));
  return (select recovered from _sweep_lane(lane, 100, false));
end
$$;
select set_config('test.ahead', '1 year', true);
select enqueue('oldest'), enqueue('oldest');
select count(*) from claim('oldest', 'w', 9, '1 h');
select is(
  (select array_agg(pg_temp.recovered(later)) from unnest(array['1 s', '2 s', '3 s']::interval[]) later),
  '{0,0,0}', 'valid leases are not recovered');
select is(pg_temp.recovered('2 h'), 2::bigint, 'expired leases are recovered');

-- A recovered parent gets a new run time.
select create_queue('trees');
select enqueue('trees', '"parent"');
select job_id as parent from claim('trees', 'w', 1, '1 min') \gset
select enqueue('trees', '"child"', parent_id => :parent);
select set_config('test.ahead', '2 years', true);
select pg_temp.swept();
select is((select string_agg(payload #>> '{}', ' ') from claim('trees', 'w', 9)), 'child',
  'a parent whose lease expired waits for its child');
select ok((select run_at > enqueued_at + interval '1 month' from jobs where job_id = :parent),
  'its run_at is the time of recovery');

select * from finish();
rollback;
