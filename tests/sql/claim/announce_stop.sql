-- A lease that expires after announce_stop uses an attempt, but is no crash.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(34);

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

select is(pg_temp.after(events), expected, events)
from (values
  ('dddddd', 'ready attempt 6 crashes 0 limit none'),
  ('dc', 'ready attempt 2 crashes 1 limit none'),
  ('dcd', 'ready attempt 3 crashes 1 limit none'),
  ('cdc', 'ready attempt 3 crashes 2 limit 4'),
  ('ccdd', 'ready attempt 4 crashes 2 limit 4'),
  ('ccdc', 'ready attempt 4 crashes 3 limit 1'),
  ('cccd', 'ready attempt 4 crashes 3 limit 1'),
  ('cdcdcdc', 'dead attempt 7 crashes 0 limit none')
) v (events, expected);
select is((select last_error from all_jobs where queue = 'cdcdcdc'),
  'max_crashes reached: the job crashed 4 times in a row', 'only the crashes are counted');
select is(pg_temp.blame('dddddd'), null, 'doctor does not blame a job for deployments');
select pg_temp.expire('dddddd', 'c');
select is(pg_temp.blame('dddddd'), 'jobs keep failing', 'but reports it after a crash');
select pg_temp.take('dddddd'), pg_temp.announce('dddddd');
select retry(job_id, token, 'boom') from jobs where queue = 'dddddd';
select is(pg_temp.blame('dddddd'), 'jobs keep failing', 'or after a failure during a shutdown');

select create_queue('q', max_attempts => 3);
select enqueue('q') from generate_series(1, 18);
select pg_temp.expire('q', 'dd');
select is((select count(*) from claim('q', 'w', 20)), 18::bigint,
  'one worker can claim all jobs again, even for their last attempt');
select is(pg_temp.announce('q'), 18, 'the result is the number of leases');
select is(pg_temp.announce('q'), 18, 'also if the call is repeated');
select pg_temp.pass('10 min');
select is(announce_stop(array_agg(job_id), array_agg(token)), 0, 'an expired lease is ignored')
from jobs where queue = 'q';
select sweep_queue('q');
select results_eq($$ select distinct state, reason, last_error from all_jobs where queue = 'q' $$,
  $$ values ('dead', 'max attempts exceeded', 'lease expired') $$, 'max_attempts still applies');

select create_queue('r', max_attempts => 42), enqueue('r', '"a"'), pg_temp.take('r');
select is(announce_stop(array[job_id, job_id, job_id, 0], array[token, token, token + 1, 1]), 1,
  'a repeated lease, another token and a missing job are ignored')
from jobs where queue = 'r';
select pg_temp.settle('release', 'a'), pg_temp.expire('r', 'c');
select is(pg_temp.described('r'), 'ready attempt 1 crashes 1 limit none',
  'the call does not apply to a later lease');

select create_queue('slow', max_attempts => 42, options => '{"max_run_time": "1 s"}');
select enqueue('slow'), pg_temp.expire('slow', 'd');
select is((select last_error from jobs where queue = 'slow'), 'max_run_time of 1 s exceeded',
  'max_run_time still applies');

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
select is(pg_temp.described('limited'), 'ready attempt 4 crashes 3 limit 1', 'and is no crash');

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

select is(announce_stop('{}', '{}'), 0, 'a consumer may have no lease');
select throws_ok(format('select announce_stop(%s)', arguments), '22023', null, arguments)
from unnest(array[$$null, '{}'$$, $$'{1}', '{null}'$$, $$'{1,2}', '{1}'$$]) arguments;

select isnt_empty('select from stopping_lease', 'a row stays until the job''s next claim');
select purge_queue(queue) from queues;
select count(*) from sweep();
select is_empty('select from stopping_lease', 'a sweep deletes the rows of ended jobs');

select * from finish();
rollback;
