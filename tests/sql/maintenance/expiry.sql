-- Expiry: claims dead-letter any number of expired jobs, which do not block other jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(21);

create function pg_temp.later(span interval) returns void language sql as
  $$ select set_config('test.ahead', (current_setting('test.ahead')::interval + span)::text, true) $$;
select set_config('test.ahead', '0', true);

-- Claims without sweeping first.
create function pg_temp.take_unswept(queue text) returns text language sql as $$
  select pg_temp.skip_maintenance(queue);
  select pg_temp.take(queue);
$$;
create function pg_temp.finish(queue text) returns void language sql as
  $$ select ack(job_id, token) from jobs j where j.queue = finish.queue and state = 'running' $$;

-- Many jobs expire at once, as after an outage.
select create_queue('q');
select count(*) from enqueue_many('q', array_fill('"old"'::jsonb, array[1402]), expires_in => '1 min');
select enqueue('q', '"new"');
select count(*) from claim('q', 'w'), pg_temp.later('0.2 s');
select count(*) from claim('q', 'w');
-- Pause the queue, so that the watermark settles on one of the old jobs.
select pg_temp.finish('q'), pause_queue('q');
select pg_temp.later('0.2 s'), pg_temp.take('q') from generate_series(1, 2);
select max(seq) as last from mark \gset
select pg_temp.later('0.2 s'), pg_temp.take('q');
select is((select max(seq) from mark), :last::bigint, 'an idle claim writes no watermark');
select resume_queue('q'), pg_temp.later('1 hour');
select is(pg_temp.take('q'), 'new', 'a claim finds the job behind the expired ones');
select is((select count(*) from jobs where payload = '"old"'), 1150::bigint,
  'the claim dead-letters 250 jobs');
select is(
  (select count(*)
   from job j
   cross join lateral (select * from mark m where m.lane_id = j.lane_id order by m.seq desc limit 1) m
   where (j.run_at, j.id) >= (m.head, m.head_id) and j.expires_at is not null),
  0::bigint, 'the watermark passes the remaining expired jobs');
select claim_delay_ms('q'), pg_temp.take('q');
select claim_delay_ms('q'), pg_temp.take('q');
select is((select count(*) from jobs where payload = '"old"'), 0::bigint,
  'the next claims dead-letter the rest immediately');
select is((select count(*) from dead_jobs where reason = 'expired'), 1400::bigint,
  'every expired job is in dead_jobs');

-- sweep(0) must not advance past expired jobs.
select enqueue('q', '"old"', expires_in => '1 min'), pg_temp.later('1 hour');
select is((select sum(count) from sweep(0)), 0::numeric, 'sweep(0) does nothing');
select pg_temp.later('1 s'), pg_temp.take('q');
select is((select count(*) from jobs where payload = '"old"'), 0::bigint,
  'the next sweep expires the job');

-- A long transaction commits a job that has already expired.
select enqueue('q', '"late"');
update job set expires_at = _now() - interval '30 s' where payload = '"late"';
select is(pg_temp.take_unswept('q'), '', 'it is not claimed');
select pg_temp.later('61 s'), pg_temp.take('q');
select is((select reason from dead_jobs where payload = '"late"'), 'expired',
  'it is dead within a minute');

-- A job replaced after it expired needs a new run time, because the watermark has passed it.
select count(*) from enqueue_many('q', array_fill('"old"'::jsonb, array[1000]), expires_in => '1 min');
select enqueue('q', '"last"', dedup_key => 'k', expires_in => '2 min');
select pg_temp.later('1 hour'), pg_temp.take('q');
select enqueue('q', '"again"', dedup_key => 'k', dedup_mode => 'replace', expires_in => '2 min');
select is(pg_temp.take_unswept('q'), 'again', 'the replaced job is claimed');

-- Expired jobs in groups.
select create_queue('skip'), create_queue('block', dead_group => 'block');
select create_queue('two', group_limit => 2), enqueue('two', '1', group_key => 'g', expires_in => '1 h');
select is(pg_temp.take('two'), '1', 'an unexpired job runs');
select enqueue(queue, '1', group_key => 'g'), pg_temp.take(queue),
  enqueue(queue, '2', group_key => 'g', expires_in => '1 s'), enqueue(queue, '3', group_key => 'g')
from unnest('{skip,block}'::text[]) queue;
select pg_temp.later('2 s'), pg_temp.finish('skip'), pg_temp.finish('block');
select is(pg_temp.take_unswept('skip'), '3', 'skip: the next job runs before the sweep');
select is(pg_temp.take_unswept('block'), '', 'block: the group waits before the sweep');
select pg_temp.later('2 s');
select is(pg_temp.take('block'), '', 'block: the group waits after the sweep');
select is((select group_key from blocked_groups() where queue = 'block'), 'g',
  'the group is listed as blocked');
select is(unblock_group('block', 'g')::text || pg_temp.take('block'), '13',
  'unblock_group lets the next job run');

-- The same with parked jobs.
select pg_temp.finish('skip'), pg_temp.finish('block');
select enqueue(queue, '1', group_key => 'g'), pg_temp.take(queue),
  enqueue(queue, '2', group_key => 'g', expires_in => '10 s'),
  enqueue(queue, '3', group_key => 'g', expires_in => '1 h'),
  pg_temp.take(queue)
from unnest('{skip,block}'::text[]) queue;
select is((select count(*) from jobs where state = 'waiting'), 4::bigint, 'the jobs are parked');
select pg_temp.later('11 s'), pg_temp.finish('skip'), pg_temp.finish('block');
select is(pg_temp.take_unswept('skip'), '3', 'skip: the next job runs');
select is(pg_temp.take_unswept('block'), '', 'block: the group waits');
select pg_temp.later('2 s'), pg_temp.take('block');
select is((select group_key from blocked_groups() where queue = 'block'), 'g',
  'the group is listed as blocked');

select * from finish();
rollback;
