-- A lease that report_outage names uses an attempt, but is no crash.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
\ir ../support/no_history_sweep.sql
select plan(45);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;

-- Lets a lease expire for each letter of `events`: c is a crash, and o is an outage. The report
-- comes twice, when the lease has expired, was recovered, or the job was claimed again.
create function pg_temp.expire(name text, events text, moment text) returns void
language plpgsql as $$
declare
  event text;
  lease record;
begin
  perform pg_temp.take(name);
  foreach event in array string_to_array(events, null) loop
    select array_agg(job_id) as ids, array_agg(token) as tokens into lease
    from jobs where queue = name;
    perform pg_temp.pass('10 min');
    perform report_outage(lease.ids, lease.tokens) from generate_series(1, 2)
    where event = 'o' and moment = 'expired';
    perform _lock_limit_usage(_find_queue(name)) where moment = 'revoked';
    perform count(*) from sweep();
    perform report_outage(lease.ids, lease.tokens) from generate_series(1, 2)
    where event = 'o' and moment in ('recovered', 'revoked');
    perform pg_temp.take(name);
    perform report_outage(lease.ids, lease.tokens) from generate_series(1, 2)
    where event = 'o' and moment = 'claimed';
  end loop;
end
$$;

-- Describes the job of a queue: its state, attempt, crashes and limit as a suspect.
create function pg_temp.described(name text) returns text
language plpgsql set plan_cache_mode = force_generic_plan as $$
begin
  return (
    select format('%s attempt %s crashes %s limit %s', a.state, a.attempt,
      coalesce(c.crashes, 0), coalesce(s.max_held::text, 'none'))
    from all_jobs a
    left join job j on j.id = a.job_id
    left join crash_count c on c.job_id = j.id and _crash_count_applies(j, c.token, c.attempt)
    left join suspect s on s.job_id = j.id and s.attempt = j.attempt
    where a.queue = name);
end
$$;

create function pg_temp.after(events text, moment text) returns text language plpgsql as $$
begin
  perform create_queue('q', max_attempts => 42, options => '{"max_crashes": 5}',
    max_running => case when moment = 'revoked' then 8 end);
  perform enqueue('q'), pg_temp.expire('q', events, moment);
  return pg_temp.described('q');
end
$$;

select is(pg_temp.rolled_back(format('select pg_temp.after(%L, %L)', events, moment)), expected,
  events || ', ' || moment)
from unnest('{expired,recovered,revoked,claimed}'::text[]) moment, (values
  ('oooooooo', 'running attempt 9 crashes 0 limit none'),
  ('oc', 'running attempt 3 crashes 1 limit none'),
  ('oco', 'running attempt 4 crashes 1 limit none'),
  ('cooo', 'running attempt 5 crashes 1 limit none'),
  ('coc', 'running attempt 4 crashes 2 limit 4'),
  ('ccoo', 'running attempt 5 crashes 2 limit 4'),
  ('ccoc', 'running attempt 5 crashes 3 limit 1'),
  ('ccco', 'running attempt 5 crashes 3 limit 1'),
  ('cococcc', 'dead attempt 7 crashes 0 limit none')
) v (events, expected);
select is(pg_temp.after('cccco', 'expired'), 'running attempt 6 crashes 4 limit 1',
  'a report before the recovery also saves a job that is one crash short of the limit');
select drop_queue('q', force => true);

-- Lets the leases of a queue expire, and reports them after their recovery.
create function pg_temp.outage(name text) returns void language plpgsql as $$
declare
  lease record;
begin
  select array_agg(job_id) as ids, array_agg(token) as tokens into lease from claim(name, 'w', 20);
  perform pg_temp.pass('10 min');
  perform sweep_queue(name);
  perform report_outage(lease.ids, lease.tokens);
end
$$;

select create_queue('many', max_attempts => 5), enqueue('many') from generate_series(1, 18);
select pg_temp.outage('many') from generate_series(1, 4);
select is_empty($$ select finding from doctor() where finding like '%keep%' $$,
  'doctor does not blame the jobs');
select is((select count(*) from claim('many', 'w', 20)), 18::bigint,
  'one worker can claim them all, even for their last attempt');
select drop_queue('many', force => true);

select create_queue('r', max_attempts => 42), enqueue('r', '"a"'), pg_temp.take('r');
select report_outage(array[job_id], array[token]) from jobs;
select pg_temp.pass('10 min');
select report_outage(array[job_id, 0], array[token + 1, 1]) from jobs;
select sweep_queue('r');
select is(pg_temp.described('r'), 'ready attempt 1 crashes 1 limit none',
  'a valid lease, a later token and a missing job are ignored');
select settle_and_claim('{}', 'w', 0, array[job_id], array[token], '{crash}', errors => '{killed}')
from claim('r', 'w');
select report_outage(array[job_id], array[token]) from jobs;
select is(pg_temp.described('r'), 'scheduled attempt 2 crashes 2 limit none',
  'so is the death of a child process');

select lives_ok($$ select report_outage('{}', '{}') $$, 'a consumer may have no lease');
select throws_ok(format('select report_outage(%s)', arguments), '22023', null, arguments)
from unnest(array[$$null, '{}'$$, $$'{1}', '{null}'$$, $$'{1,2}', '{1}'$$]) arguments;

select * from finish();
rollback;
