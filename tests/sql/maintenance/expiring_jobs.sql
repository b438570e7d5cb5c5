-- Each scan treats a job with an expiry time like any other until that time.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(8);

select create_queue('first'), create_queue('deps', expires_in => '1 h');
select enqueue('first', '"first"');
select enqueue('deps', '"a"', depends_on => array[pg_temp.id('first')]);
select pop('first');
select is(pg_temp.take('deps'), 'a', 'its dependencies are evaluated');

select create_queue('big', expires_in => '1 h');
select enqueue('big', to_jsonb(repeat('x', 1000))) from generate_series(1, 3);
select is((select count(*) from settle_and_claim('{big}', 'w', 9, max_bytes => 500)), 1::bigint,
  'it counts towards max_bytes');

-- A scan passes two expired jobs.
create or replace function _max_expired_run() returns integer immutable return 2;

-- Advances the head of a queue, and returns the payload of the job on which it stops.
create function pg_temp.head(queue text) returns text language sql as $$
  select _advance_heads((_find_queue(queue)).id);
  select j.payload #>> '{}'
  from _watermark(_lane_id((_find_queue(queue)).id)) m left join job j on j.id = m.head_id
$$;

select create_queue(name) from unnest('{short,long,edge}'::text[]) name;
select enqueue('short', '"old"', expires_in => '1 s'), enqueue('short', '"b"', expires_in => '1 h');
select enqueue('long', to_jsonb('old' || i), expires_in => '1 s') from generate_series(1, 5) i;
select enqueue('edge', '"old"', expires_in => '1 s');
select set_config('test.ahead', '10 s', true);
select is(pg_temp.head('short'), 'b', 'the head passes an expired job and stops at one that is not');
select is(pg_temp.head('long'), 'old3', 'it passes a limited number at a time');
select enqueue('edge', '"c"');
update job set run_at = _producer_horizon(lane_id, _now() - '2 s'::interval) where payload = '"c"';
select is(pg_temp.head('edge'), null, 'it stops before all jobs at the producer horizon');

-- The expired jobs of another queue fill the entries of job_expires that a claim reads.
select create_queue('q'), create_queue('crowd');
select enqueue('q', '"d"', expires_in => '1 s'), enqueue('q', '"e"');
select count(*) from enqueue_many('crowd', array_fill('1'::jsonb, '{101}'), expires_in => '2 s');
insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
select lane_id, run_at, id + 1, run_at, id, _now(), _now(), false from job where payload = '"d"';
select set_config('test.ahead', '20 s', true);
select is(pg_temp.take('q'), 'e', 'a claim passes an expired job on the tail');
select is((select reason from dead_jobs where payload = '"d"'), 'expired', 'and dead-letters it');

select create_queue('leases', visibility_timeout => '1 h');
select enqueue('leases', expires_in => '1 h') from generate_series(1, 5);
select enqueue('leases', visibility_timeout => '1 s'), pg_temp.take('leases');
select set_config('test.ahead', '30 s', true), pg_temp.head('leases');
select is((select count from sweep_queue('leases', 1) where task = 'recovered'), 1::bigint,
  'running jobs do not count towards the jobs that a sweep passes');

select * from finish();
rollback;
