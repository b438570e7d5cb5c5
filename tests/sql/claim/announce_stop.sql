-- A lease that expires after announce_stop uses no attempt, and is no crash.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
\ir ../support/no_history_sweep.sql
select plan(48);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;

create function pg_temp.announce(name text) returns integer language sql as $$
  select announce_stop(array_agg(job_id), array_agg(token))
  from jobs where queue = name and state = 'running'
$$;

-- Lets a lease expire for each letter of `events`: c is a crash, and d is a deployment.
create function pg_temp.expire(queue text, events text) returns void language plpgsql as $$
declare
  event text;
begin
  foreach event in array string_to_array(events, null) loop
    perform pg_temp.take(queue, 20);
    perform pg_temp.announce(queue) where event = 'd';
    perform pg_temp.pass('10 min');
    perform count(*) from sweep();
  end loop;
end
$$;

-- Describes the first job of a queue: its state, attempt, crashes and limit as a suspect.
create function pg_temp.described(name text) returns text language sql as $$
  select format('%s attempt %s crashes %s limit %s', a.state, a.attempt,
    coalesce(c.crashes, 0), coalesce(s.max_held::text, 'none'))
  from all_jobs a
  left join job j on j.id = a.job_id
  left join crash_count c on c.job_id = j.id and _crash_count_applies(j, c.token, c.attempt)
  left join suspect s on s.job_id = j.id and s.attempt = j.attempt + 1
  where a.queue = name
  order by a.job_id
  limit 1
$$;

create function pg_temp.after(events text) returns text language sql as $$
  select create_queue(events, max_attempts => 42, options => '{"max_crashes": 4}');
  select enqueue(events);
  select pg_temp.expire(events, events);
  select pg_temp.described(events);
$$;

create function pg_temp.blame(name text) returns text language sql as $$
  select string_agg(finding, ', ' order by finding) from doctor()
  where subject = format('queue "%s"', name) and finding like 'job% keep%'
$$;

-- refunded_stops.sql tests the real limit.
create or replace function _max_refunded_stops() returns integer language sql immutable return 6;

select is(pg_temp.rolled_back(format('select pg_temp.after(%L)', events)), expected, events)
from (values
  ('dc', 'ready attempt 1 crashes 1 limit none'),
  ('dcd', 'ready attempt 1 crashes 1 limit none'),
  ('cdc', 'ready attempt 2 crashes 2 limit 4'),
  ('ccdc', 'ready attempt 3 crashes 3 limit 1'),
  ('cccd', 'ready attempt 3 crashes 3 limit 1'),
  (repeat('d', 6), 'ready attempt 0 crashes 0 limit none'),
  (repeat('d', 11), 'ready attempt 5 crashes 0 limit none'),
  (repeat('d', 6) || 'cdd', 'ready attempt 1 crashes 1 limit none')
) v (events, expected);
-- The next assertions need the queues of these cases.
select is(pg_temp.after(events), expected, events)
from (values
  ('ddddd', 'ready attempt 0 crashes 0 limit none'),
  ('ccdd', 'ready attempt 2 crashes 2 limit 4'),
  ('cdcdcdc', 'dead attempt 4 crashes 0 limit none')
) v (events, expected);
select is((select last_error from all_jobs where queue = 'cdcdcdc'),
  'max_crashes reached: the job crashed 4 times in a row', 'only the crashes are counted');
select is(pg_temp.blame('ddddd'), null, 'doctor does not blame a job for deployments');
select is_empty($$select from job_errors where queue = 'ddddd'$$,
  'and they record no error');
select pg_temp.take('ccdd'), pg_temp.announce('ccdd');
select retry(job_id, token, 'boom') from jobs where queue = 'ccdd';
select is(pg_temp.blame('ccdd'), 'jobs keep failing', 'a failure during a shutdown counts');

select create_queue('cause', max_attempts => 2), enqueue('cause');
select pg_temp.expire('cause', repeat('d', 8));
select is(pg_temp.described('cause'), 'dead attempt 2 crashes 0 limit none',
  'a job that always makes its worker stop still ends');

select create_queue('q', max_attempts => 1);
select enqueue('q') from generate_series(1, 18);
select pg_temp.expire('q', 'dd');
select is((select count(*) from claim('q', 'w', 20)), 18::bigint,
  'one worker can claim all jobs again, even for their last attempt');
select is(pg_temp.announce('q'), 18, 'the result is the number of leases');
select is(pg_temp.announce('q'), 18, 'also if the call is repeated');
select pg_temp.pass('10 min');
select is(announce_stop(array_agg(job_id), array_agg(token)), 0, 'an expired lease is ignored')
from jobs where queue = 'q';
select is_empty($$select from find_jobs('{"queue": "q", "state": "retrying"}')$$,
  'the jobs have not failed');
select results_eq($$select attempt, count(*) from claim('q', 'w', 20) group by 1$$,
  'values (1, 18::bigint)', 'a claim recovers them on their last attempt');

select create_queue('groups', max_attempts => 1), pg_temp.put_group('g1 g2', 'g', 'groups');
select pg_temp.expire('groups', 'dd');
select is(pg_temp.take('groups'), 'g1', 'a job keeps its position in its group');

select create_queue('keys', max_attempts => 1), enqueue('keys', '"k1"', dedup_key => 'k');
select pg_temp.take('keys'), pg_temp.announce('keys'), pg_temp.pass('10 min');
select ok(_can_run(pg_temp.id('k1')), 'a job can still run before its recovery');
select sweep_queue('keys'), pg_temp.take('keys'), pg_temp.announce('keys');
select enqueue('keys', '"k2"', dedup_key => 'k', dedup_mode => 'replace');
select pg_temp.pass('10 min'), sweep_queue('keys');
select is(pg_temp.take('keys'), 'k2', 'a successor replaces the job, as after a release');
select is_empty($$select from jobs where payload = '"k1"'$$, 'which does not run again');

select create_queue('steps', max_attempts => 1), enqueue('steps'), pg_temp.take('steps');
select save_step(job_id, token, 'charge', '7') from jobs where queue = 'steps';
select pg_temp.expire('steps', 'd');
select results_eq(
  $$select c.attempt, s.name from claim('steps', 'w') c, get_steps(c.job_id) s$$,
  $$values (1, 'charge')$$, 'a job keeps its steps');

select create_queue('source', max_attempts => 1), enqueue('source'), pg_temp.take('source');
select pg_temp.announce('source'), pg_temp.pass('10 min');
select count(*) from import_jobs(array(
  select replace(line, '"source"', '"copy"') from export_jobs('{source}') line));
select is(pg_temp.described('copy'), 'ready attempt 0 crashes 0 limit none',
  'an export before the sweep keeps the refund');
select is_empty($$select from job_errors where queue = 'copy'$$, 'and adds no error');

select create_queue('outage', max_attempts => 42), enqueue('outage'), pg_temp.expire('outage', 'cd');
select report_outage(array[job_id], array[token]) from jobs where queue = 'outage';
select is(pg_temp.described('outage'), 'ready attempt 1 crashes 1 limit none',
  'an outage during a stop does not undo an earlier crash');

select create_queue('r', max_attempts => 42), enqueue('r', '"a"'), pg_temp.take('r');
select is(announce_stop(array[job_id, job_id, job_id, 0], array[token, token, token + 1, 1]), 1,
  'a repeated lease, another token and a missing job are ignored')
from jobs where queue = 'r';
select pg_temp.settle('release', 'a'), pg_temp.expire('r', 'c');
select is(pg_temp.described('r'), 'ready attempt 1 crashes 1 limit none',
  'the call does not apply to a later lease');

select create_queue('slow', max_attempts => 1, options => '{"max_run_time": "1 s"}');
select enqueue('slow'), pg_temp.expire('slow', 'd');
select is(pg_temp.described('slow'), 'ready attempt 0 crashes 0 limit none',
  'a lease that was granted until max_run_time is refunded too');

-- A claim under a limit gives a new token to an expired lease that no sweep has recovered yet.
select create_queue('limited', max_attempts => 42, max_running => 8,
  options => '{"max_crashes": 4}');
select enqueue('limited'), pg_temp.expire('limited', 'ccc'), pg_temp.take('limited');
select pg_temp.announce('limited'), pg_temp.pass('10 min');
select is((select count(*) from find_jobs('{"queue": "limited", "state": "retrying"}')), 1::bigint,
  'a job below the crash limit is retrying before the sweep');
select _lock_limit_usage(_find_queue('limited'));
select is((select token from jobs where queue = 'limited'), 5::bigint, 'the lease is revoked');
select sweep_queue('limited');
select is(pg_temp.described('limited'), 'ready attempt 3 crashes 3 limit 1', 'and is refunded');

select matches(hint, 'max_crashes dead-letters it at 4 crashes', 'doctor names an existing limit')
from doctor() where finding = 'job keeps crashing' and subject = 'queue "limited"';
select alter_queue('limited', options => jsonb_build_object('max_crashes', unlimited()));
select matches(hint, 'Set the queue''s max_crashes', 'and advises a missing one')
from doctor() where finding = 'job keeps crashing' and subject = 'queue "limited"';

select create_queue('later', max_attempts => 42, max_running => 8);
select enqueue('later', '"b"'), pg_temp.take('later');
select pg_temp.announce('later');
select pg_temp.settle('release', 'b'), pg_temp.take('later'), pg_temp.pass('10 min');
select _lock_limit_usage(_find_queue('later'));
select is((select token from jobs where queue = 'later'), 3::bigint, 'a later lease is revoked');
select sweep_queue('later');
select is(pg_temp.described('later'), 'ready attempt 1 crashes 1 limit none',
  'and is a crash, although the call was made for an earlier one');
select count(*) from sweep();
select is_empty($$select from stopping_lease join jobs using (job_id) where queue = 'later'$$,
  'a sweep deletes the row of a live job''s earlier lease');

select create_queue('released'), enqueue('released', '"r"'), pg_temp.expire('released', 'd');
select pg_temp.settle('release', pg_temp.take('released'));
select count(*) from sweep();
select is_empty($$select from stopping_lease join jobs using (job_id) where queue = 'released'$$,
  'and that of a stop which a release has followed');

select is(announce_stop('{}', '{}'), 0, 'a consumer may have no lease');
select throws_ok(format('select announce_stop(%s)', arguments), '22023', null, arguments)
from unnest(array[$$null, '{}'$$, $$'{1}', '{null}'$$, $$'{1,2}', '{1}'$$]) arguments;

select isnt_empty('select from stopping_lease', 'a row stays until the job''s next claim');
select purge_queue(queue) from queues;
select count(*) from sweep();
select is_empty('select from stopping_lease', 'a sweep deletes the rows of ended jobs');

select * from finish();
rollback;
