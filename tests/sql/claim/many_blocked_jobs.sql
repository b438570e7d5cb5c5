-- Claims and changes of limits handle more blocked jobs and groups than fit in one batch.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(6);

-- Raising group_limit.
select create_queue('crowd');
select count(*) from enqueue_many('crowd', array_fill('1'::jsonb, '{2200}'),
  group_keys => array(select i % 1100 from generate_series(1, 2200) i)::text[]);
select length(pg_temp.take('crowd', 2000)) from generate_series(1, 9);
select is((select count(*) from jobs where queue = 'crowd' and state = 'waiting'), 1100::bigint,
  'one job per group is parked');
select alter_queue('crowd', group_limit => 2);
select set_config('test.ahead', '10 s', true);
select length(pg_temp.take('crowd', 1));
select is((select count(*) from jobs where queue = 'crowd' and state = 'waiting'), 0::bigint,
  'a raised limit unparks more than 1000 groups');

-- Many jobs with a failed dependency do not hide a ready job.
select create_queue('plain'), enqueue('plain', '"lost"');
select pg_temp.take('plain', 100);
select count(*) from enqueue_many('plain', array_fill('"after"'::jsonb, '{500}'),
  depends_on => array[pg_temp.id('lost')]);
select pg_temp.settle('dead_letter', 'lost'), enqueue('plain', '"last"');
select is(pg_temp.take('plain', 1), 'last', 'a claim of one job scans past them');

-- Released batches that wait for a retry do not block other jobs.
select create_queue('runs');
select count(*) from enqueue_many('runs', array_fill('"run"'::jsonb, '{360}'),
  group_keys => array(select i % 120 from generate_series(1, 360) i)::text[]);
do $$
declare
  run record;
begin
  for i in 1..120 loop
    select array_agg(job_id) as ids, array_agg(token) as tokens into run from claim_group('runs', 'w', 3);
    perform retry(run.ids[1], run.tokens[1], 'down', '5 min'), release_many(run.ids[2:], run.tokens[2:]);
  end loop;
end
$$;
select enqueue('runs', '"free"'), enqueue('runs', '"other"', group_key => 'g');
select is(pg_temp.take('runs', 1) || pg_temp.take('runs', 5), 'freeother',
  'a claim gets past them');
select promote(min(job_id)) from jobs where queue = 'runs' and group_key = '7';
select is((select array_agg(job_id - 7 order by job_id) from claim_group('runs', 'w', 3)),
  (select array_agg(min + i * 120 - 7) from (select min(job_id) from jobs where queue = 'runs' and group_key = '7') m,
   generate_series(0, 2) i), 'a batch is claimed whole when its retry is due');

-- Delayed retries do not block groups that have another free slot.
select create_queue('retried', group_limit => 2);
select count(*) from enqueue_many('retried', array_fill('1'::jsonb, '{1300}'),
  group_keys => array(select generate_series(1, 1300))::text[]);
do $$
declare
  run record;
begin
  loop
    select array_agg(job_id) as ids, array_agg(token) as tokens into run from claim('retried', 'w', 250);
    exit when run.ids is null;
    perform retry_many(run.ids, run.tokens, delays => array_fill(interval '5 min', array[cardinality(run.ids)]));
  end loop;
end
$$;
select count(*) from enqueue_many('retried', array_fill('2'::jsonb, '{1300}'),
  group_keys => array(select generate_series(1, 1300))::text[]);
select is(pg_temp.take('retried', 5), '2 2 2 2 2', 'the second job of each group runs');

select * from finish();
rollback;
