-- What explain_job, queue_stats and doctor report about paused and exhausted groups.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
\ir ../support/constants.sql
select plan(48);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
-- The reasons of a job, each with the time until it ends.
create function pg_temp.why(payload text) returns text language sql as $$
  select string_agg(concat_ws(' ', reason, until - _now()), ', ')
  from explain_job(pg_temp.id(payload)) where reason <> 'no live worker'
$$;
create function pg_temp.stats(queue text) returns text language sql as $$
  select concat_ws(', ', 'ready ' || nullif(ready, 0), 'scheduled ' || nullif(scheduled, 0),
    'waiting ' || nullif(waiting, 0), 'running ' || nullif(running, 0), 'oldest ' || oldest_ready)
  from queue_stats(queue)
$$;
create function pg_temp.found(queue text) returns text language sql as $$
  select string_agg(finding, ', ' order by finding) from doctor()
  where subject = format('queue "%s"', queue) and finding <> 'open producer'
$$;
create function pg_temp.fill(queue text, key text, n integer) returns bigint language sql as $$
  select count(*)
  from enqueue_many(queue, array_fill('0'::jsonb, array[n]), group_keys => array_fill(key, array[n]))
$$;

-- A pause.
select create_queue('q', options => '{"max_backlog": 1}');
select pg_temp.put_group('a1 a2 a3', 'a'), pause_group('q', 'a', duration => '2 hours');
select enqueue('q', '"a4"', group_key => 'a', delay => '5 hours');
select is(pg_temp.why('a1'), 'group paused 02:00:00', 'a job that no claim has examined');
select is(pg_temp.why('a4'), 'scheduled 05:00:00, group paused 02:00:00, group', 'an own delay');
select is(pg_temp.stats('q'), 'scheduled 1, waiting 3', 'due jobs of a paused group are waiting');
select pg_temp.later('10 minutes');
select is(pg_temp.found('q'), null, 'a pause with an end causes no finding');
select is((_backlog(id, 10, _now()))::text, '(0,)', 'nor a sample') from queue where name = 'q';
select is(pg_temp.take(), '', 'a claim holds the group');
select is(pg_temp.states(), 'a1:scheduled a2:waiting a3:waiting a4:scheduled', 'a1 is postponed');
select is(pg_temp.why('a1'), 'group paused 01:50:00', 'a postponed job is not scheduled');
select is(pg_temp.why('a2'), 'group paused 01:50:00, group', 'a parked job');
select is(pg_temp.stats('q'), 'scheduled 1, waiting 3', 'the claim changes no figure');
select pause_group('q', 'a');
select is(pg_temp.why('a1'), 'group paused', 'a pause without end has no time');
select is(
  (select detail from doctor() where finding = 'paused group'),
  'group "a" is paused without end, and a job has waited for 00:10:00', 'doctor names the group');
select pg_temp.later('2 hours');
select is(pg_temp.found('q'), 'paused group', 'the postponed job is due, and still no backlog');
select pg_temp.put_group('b1', 'b'), enqueue('q', '"plain"'), pg_temp.later('6 minutes');
select is(pg_temp.stats('q'), 'ready 2, scheduled 1, waiting 3, oldest 00:06:00', 'other jobs');
select is(pg_temp.found('q'), 'backlog, backlog above threshold, no live worker, paused group',
  'a paused group does not hide other jobs');
select resume_group('q', 'a');
select is(pg_temp.why('a1'), 'ready', 'the group is resumed');
select is(pg_temp.found('q'),
  'backlog, backlog above threshold, backlog behind group, no live worker', 'for doctor too');

-- A paused group whose jobs are not due, and a worker with a long job.
select create_queue('idle'), pause_group('idle', 'empty'), pause_group('idle', 'g');
select enqueue('idle', group_key => 'g', delay => '1 day');
select suspend(job_id) from enqueue('idle', group_key => 'g');
select pg_temp.later('1 hour');
select is(pg_temp.found('idle'), null, 'scheduled and suspended jobs do not wait for the pause');
select pg_temp.put_group('g1', 'g', 'idle');
select is(pg_temp.found('idle'), null, 'a new job is not reported yet');
select report_worker('w', '{idle}', instance => 'i', seq => 1, running => 1, every => '1 hour');
select pg_temp.later('20 minutes');
select report_worker('w', '{idle}', instance => 'i', seq => 2, running => 1, every => '1 hour');
select is(pg_temp.found('idle'), 'paused group', 'doctor needs no claim to find the group');
select is_empty($$ select from doctor() where finding = 'stalled worker' $$, 'no job needs w');
select resume_group('idle', 'g');
select isnt_empty($$ select from doctor() where finding = 'stalled worker' $$, 'now one does');

-- A retried slot holder.
select create_queue('retry'), pg_temp.put_group('h1', 'h', 'retry'), pg_temp.take('retry');
select pause_group('retry', 'h'), pg_temp.settle('retry', 'h1', ', delay => ''1 minute''');
select is(pg_temp.why('h1'), 'backoff 00:01:00, group paused', 'a backoff is the job''s own');
select pg_temp.later('10 minutes'), pg_temp.take('retry');
select is(pg_temp.why('h1'), 'group paused', 'a postponed holder has no backoff');
select is(pg_temp.stats('retry'), 'waiting 1', 'it is waiting');
select is(pg_temp.found('retry'), 'paused group', 'doctor finds it');

-- A rate.
select create_queue('rate', group_limit => unlimited(),
  options => '{"group_rate_limit": 2, "group_rate_interval": "30 minutes"}');
select pg_temp.put_group('r1 r2 r3 r4', 'r', 'rate');
select is(pg_temp.why('r4'), 'backlog', 'a group with unlimited slots');
select pg_temp.settle('ack', pg_temp.take('rate')), pg_temp.put_group('r5 r6', 'r', 'rate');
select pg_temp.later('10 minutes');
select is(pg_temp.why(p), 'group rate limit 00:20:00', 'the rate explains ' || p)
from unnest('{r3,r4,r5}'::text[]) p;
select is(pg_temp.stats('rate'), 'waiting 4', 'jobs of an exhausted group are waiting');
select is(pg_temp.found('rate'), null, 'the rate allows 4 jobs in an hour');
select pg_temp.put_group('r7', 'r', 'rate');
select is(
  (select detail from doctor() where finding = 'group backlog'),
  'group "r" has 5 jobs waiting at a rate of 2 per 00:30:00, the first for 00:10:00', 'but not 5');
select pause_group('rate', 'r', duration => '5 minutes');
select is(pg_temp.why('r3'), 'group paused 00:05:00, group rate limit 00:20:00', 'a short pause');
select is(pg_temp.found('rate'), null, 'a paused group has no group backlog');
select pause_group('rate', 'r', duration => '25 minutes');
select is(pg_temp.why('r3'), 'group paused 00:25:00', 'a pause that outlasts the rate');
select resume_group('rate', 'r'), set_group_limits('rate', 'r', rate_limit => unlimited());
select is(pg_temp.why('r3') ~ '^(ready|backlog)$', true, 'an exempt group');
select ok(pg_temp.found('rate') !~ 'group', 'it has no group backlog');

select create_queue('daily'), set_group_limits('daily', 'd', null, 3, '1 day');
select pg_temp.fill('daily', 'd', 3);
select is(pg_temp.found('daily'), null, 'the jobs of one long interval are no backlog');
select pg_temp.fill('daily', 'd', 1);
select is(pg_temp.found('daily'), 'group backlog', 'more jobs are');

-- large_group_backlog.sql tests the real bound.
select pg_temp.set_constant('_group_findings', 'max_counted', 100);
select create_queue('fast'), set_group_limits('fast', 'f', rate_limit => 10);
select pg_temp.fill('fast', 'f', 101);
select is(pg_temp.found('fast'), null, 'doctor stops counting below the jobs of an hour');
select pg_temp.later('61 minutes');
select alike(
  (select detail from doctor() where finding = 'group backlog' and subject = 'queue "fast"'),
  'group "f" has 100 or more jobs waiting %', 'the age of the first job then decides');

-- Own numbers of slots.
select create_queue('slots', group_limit => 2), pg_temp.put_group('s1 s2 s3 s4', 's', 'slots');
select set_group_limits('slots', 's', 3);
select is(pg_temp.why('s3'), 'backlog', 'the group has more slots than the queue gives');
select alike((select detail from explain_job(pg_temp.id('s4')) where reason = 'group'),
  '% group_limit is 3', 'the detail has the group''s limit');
select set_group_limits('slots', 's', 1);
select is(pg_temp.why('s2'), 'group', 'the group has fewer slots');
select set_group_limits('slots', 's', unlimited());
select is(pg_temp.why('s4'), 'backlog', 'the group has unlimited slots');

-- Paused groups without jobs hide nothing.
select create_queue('many');
insert into group_setting (queue_id, group_key, paused_until)
select q.id, 'g' || i, 'infinity' from _find_queue('many') q, generate_series(1, 10000) i;
select pg_temp.put_group('m1', 'g9998', 'many'), pg_temp.put_group('m2', 'g9999', 'many');
select pg_temp.take('many'), pg_temp.later('6 minutes');
select alike(
  (select detail from doctor() where subject = 'queue "many"' and finding = 'paused group'),
  'group "g9998" %; jobs wait in 2 or more such groups', 'one finding covers a queue');

select create_queue('second', options => '{"group_rate_limit": 1}');
select pg_temp.put_group('d1 d2', 'd', 'second');
select pg_temp.settle('ack', pg_temp.take('second'));
select is(pg_temp.why('d2'), 'group rate limit 00:00:01', 'the default interval of a rate');

select * from finish();
rollback;
