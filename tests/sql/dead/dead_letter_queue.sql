-- dead_letter_queue and redrive_queue: creating and replaying dead letters.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/notify.sql
\ir ../support/helpers.sql
select plan(66);
select create_queue('letters', max_attempts => 3, expires_in => '10 days', keep_done => '1 day');
select create_queue('q', max_attempts => 2, retry_delay => '0', dead_letter_queue => 'letters');
select is(
  (select jsonb_object_agg(queue, dead_letter_queue) from queues),
  '{"letters": null, "q": "letters"}', 'the view shows dead_letter_queue');

-- Contents of a dead letter.
select enqueue('q', '{"a": [1, null]}', priority => 9, headers => '{"h": 1}', dedup_key => 'k',
  expires_in => '1 h');
select retry(job_id, token, 'first') from claim('q', 'w');
create temp table held as select job_id, token from claim('q', 'w');
select pg_temp.notified();
select is(
  (select dead_letter(job_id, token, 'boom') from held), 'dead', 'the job dies');
select is((select count(*) from dead_jobs), 0::bigint, 'it is not in dead_jobs');
select is_empty($$ select * from get_job((select job_id from held)) $$, 'get_job does not find it');
select is((select ack(job_id, token) from held), 'gone', 'ack returns gone');
select results_eq(
  $$ select payload - 'dead_at' - 'restore_data' from jobs where queue = 'letters' $$,
  $$ select jsonb_build_object(
       'schema', 'pgq_sql.dead-letter.v1', 'queue', 'q', 'job_id', job_id, 'attempt', 2,
       'payload', jsonb '{"a": [1, null]}', 'headers', jsonb '{"h": 1}',
       'group_key', null, 'reason', 'failed', 'error', 'boom') from held $$,
  'the dead letter describes the job');
select is(
  (select (payload ->> 'dead_at')::timestamptz from jobs), (select enqueued_at from jobs),
  'dead_at equals the dead letter''s enqueued_at');
select results_eq(
  $$ select state, priority, attempt, max_attempts, expires_at - run_at, keep_done, headers,
       redrives, last_error from jobs $$,
  $$ values ('ready', 0, 0, 3, interval '240:00', interval '24:00', null::jsonb, 0, null::text) $$,
  'a dead letter uses the dead-letter queue''s settings');
select is(pg_temp.notified(), 'letters', 'the dead-letter queue is notified');
select is(
  (select outcome from enqueue('q', '"next"', dedup_key => 'k')), 'inserted',
  'the dedup key is free');
select is(
  (select (enqueue('letters', '"other"', dedup_key => 'k')).outcome), 'inserted',
  'the dead letter does not hold the key');
select cancel(job_id) from jobs;
truncate done_job;

-- Every cause of death produces a dead letter.
select enqueue('q', '1', max_attempts => 1);
select retry(job_id, token, 'spent') from claim('q', 'w');
select enqueue('q', '2', max_attempts => 1, visibility_timeout => '1 s');
select claim('q', 'w');
select enqueue('q', '3', expires_in => '1 s', delay => '1 s');
select enqueue('q', '4', expires_in => '3 s', max_attempts => 5);
select retry(job_id, token, 'late') from claim('q', 'w');
select claim('q', 'w', 1, '1 h');
select enqueue('q', '5', delay => '1 h');
select set_config('test.ahead', '4 s', true);
select pg_temp.notified();
select is(
  (select jsonb_object_agg(task, count) from sweep() where count > 0),
  '{"exhausted": 1, "expired": 2}', 'sweep dead-letters exhausted and expired jobs');
select results_eq(
  $$ select payload -> 'payload', payload ->> 'reason', payload ->> 'error',
       (payload ->> 'attempt')::int, payload -> 'headers'
     from jobs where queue = 'letters' order by payload -> 'payload' $$,
  $$ values (jsonb '1', 'max attempts exceeded', 'spent', 1, jsonb 'null'),
       ('2', 'max attempts exceeded', 'lease expired', 1, 'null'),
       ('3', 'expired', null, 0, 'null'),
       ('4', 'expired', 'late', 2, 'null') $$,
  'each dead letter has its reason, and nulls for missing values');
select matches(pg_temp.notified(), '^letters( letters)*$', 'sweep notifies the dead-letter queue');
select is((select count(*) from dead_jobs), 0::bigint, 'dead_jobs stays empty');
select results_eq(
  $$ select payload -> 'payload' from claim('letters', 'w', 9) where payload ? 'payload'
     order by 1 $$, $$ select to_jsonb(i) from generate_series(1, 4) i $$,
  'dead letters can be claimed');
select is(
  (select string_agg(a.outcome, ' ')
   from (select array_agg(job_id order by job_id) i, array_agg(token order by job_id) t
         from jobs where queue = 'letters') x, ack_many(x.i, x.t) a),
  'acked acked acked acked', 'dead letters can be acked');
select cancel(job_id) from jobs;
select enqueue_many('q', array_fill(jsonb '"many"', array[3]));
select dead_letter_many(array_agg(job_id), array_agg(token)) from claim('q', 'w', 3);
select is(
  (select count(*) from jobs where queue = 'letters'), 3::bigint,
  'a batch produces one dead letter per job');
select is(
  (select distinct payload ->> 'error' from jobs), 'failed', 'the error defaults to failed');
select purge_queue('letters');

-- The error is truncated, but the payload is not.
select alter_queue('letters', max_payload => 10);
select enqueue('q', to_jsonb(repeat('x', 100000)));
select dead_letter(job_id, token, repeat('e', 10000)) from claim('q', 'w');
select results_eq(
  $$ select length(payload ->> 'error'), length(payload ->> 'payload') from jobs $$,
  $$ values (8192, 100000) $$,
  'max_payload does not apply to dead letters');
select purge_queue('letters');

-- Paused dead-letter queues, and dead letters that die.
select pause_queue('letters');
select enqueue('q', '"deep"');
select dead_letter(job_id, token) from claim('q', 'w');
select is(
  (select count(*) from jobs where queue = 'letters'), 1::bigint,
  'a paused queue receives dead letters');
select resume_queue('letters');
select create_queue('graveyard');
select alter_queue('letters', dead_letter_queue => 'graveyard');
select dead_letter(job_id, token, 'unreadable') from claim('letters', 'w');
select results_eq(
  $$ select payload ->> 'queue', payload #>> '{payload,queue}', payload #>> '{payload,payload}'
     from jobs where queue = 'graveyard' $$,
  $$ values ('letters', 'q', 'deep') $$, 'a dead letter that dies is nested in another');
select alter_queue('letters', reset => '{dead_letter_queue,max_payload}');
select enqueue('q', '"shallow"');
select dead_letter(job_id, token) from claim('q', 'w');
select dead_letter(job_id, token) from claim('letters', 'w');
select results_eq(
  $$ select payload ->> 'payload' from dead_jobs where queue = 'letters' $$,
  $$ values ('shallow') $$, 'without a further queue it goes to dead_jobs');

-- Each replay removes one level of nesting.
select is((select count(*) from redrive_queue('graveyard')), 1::bigint,
  'the outer dead letter is replayed');
select is((select count(*) from redrive_queue('letters')), 1::bigint,
  'the inner dead letter is replayed');
select results_eq(
  $$ select payload, queue = 'q' from jobs $$, $$ values (jsonb '"deep"', true) $$,
  'the job is back in its original queue');
select cancel(job_id) from jobs;

-- Only ready dead letters are replayed, in run order.
create function pg_temp.letter(of text) returns bigint language sql as $$
  select pgq_sql.enqueue('q', to_jsonb(of));
  select pgq_sql.dead_letter(job_id, token) from pgq_sql.claim('q', 'w');
  select job_id from pgq_sql.jobs
    where queue = 'letters' and payload ->> 'payload' = of order by job_id desc limit 1;
$$;
select pg_temp.letter('runs');
create temp table running as select job_id, token from claim('letters', 'w');
select suspend(pg_temp.letter('suspended'));
select pg_temp.letter('retried');
select retry(job_id, token, delay => '1 h') from claim('letters', 'w');
create temp table l as
  select i as n, pg_temp.letter('job ' || i) as id from generate_series(1, 3) i;
select reprioritize((select id from l where n = 3), 1);
select enqueue('letters', payload)
from unnest(array[
  '"no object"', '[]', '{}', '{"schema": "pgq_sql.dead-letter.v1"}',
  '{"schema": "pgq_sql.dead-letter.v2", "queue": "q", "payload": 1}',
  '{"schema": "pgq_sql.dead-letter.v1", "queue": 7, "payload": 1}',
  '{"schema": "pgq_sql.dead-letter.v1", "queue": "q"}',
  '["schema", "queue", "payload"]'
]::jsonb[]) payload;
select count(*) as letters from jobs where queue = 'letters' \gset

select results_eq(
  $$ select ordinal, letter_id, queue, job_id from redrive_queue('letters', dry_run => true) $$,
  $$ select ordinal, l.id, 'q', null::bigint
     from unnest(array[3, 1, 2]) with ordinality x(n, ordinal) join l using (n) order by 1 $$,
  'a dry run lists ready dead letters in run order');
select is((select count(*) from jobs where queue = 'letters'), :letters::bigint,
  'a dry run deletes nothing');
select is((select count(*) from jobs where queue = 'q'), 0::bigint, 'a dry run enqueues nothing');
select is_empty($$ select * from redrive_queue('letters', 0) $$, 'n = 0 replays nothing');
select pg_temp.notified();
create temp table replayed as select * from redrive_queue('letters', 2);
select results_eq(
  $$ select r.ordinal, r.letter_id, r.queue, j.payload
     from replayed r join jobs j using (job_id) order by 1 $$,
  $$ select x.ordinal, l.id, 'q', to_jsonb('job ' || n)
     from unnest(array[3, 1]) with ordinality x(n, ordinal) join l using (n) order by 1 $$,
  'n = 2 replays the first two');
select matches(pg_temp.notified(), '^q( q)*$', 'the original queue is notified');
select is(
  (select count(*) from jobs join replayed on letter_id = jobs.job_id), 0::bigint,
  'replayed dead letters are deleted');
select is(
  (select count(*) from done_jobs join replayed on letter_id = done_jobs.job_id), 0::bigint,
  'they leave no history');
select is(
  (select array_agg(letter_id) from redrive_queue('letters', 99)),
  (select array[id] from l where n = 2), 'a large n replays the rest');
select is_empty($$ select * from redrive_queue('letters') $$, 'nothing is left to replay');
select is(
  (select count(*) from jobs where queue = 'letters'), :letters::bigint - 3,
  'other jobs and unready dead letters remain');
select is(
  (select ack(job_id, token) from running), 'acked', 'a running dead letter is not affected');
select is(
  (select count(*) from claim('q', 'w', 9) c where c.attempt = 1), 3::bigint,
  'replayed jobs are claimed like any other');
select cancel(job_id) from jobs;

-- Contents of a replayed job.
select enqueue('q', 'null', headers => '{"h": 2}', priority => 5, max_attempts => 1);
select enqueue('q', '{"deep": {"er": []}}');
select dead_letter_many(array_agg(job_id), array_agg(token)) from claim('q', 'w', 2);
select alter_queue('q', max_attempts => 8);
select redrive_queue('letters');
select results_eq(
  $$ select payload, headers, priority, attempt, max_attempts, state, last_error, dedup_key is null
     from jobs where queue = 'q' order by headers is null $$,
  $$ values (jsonb 'null', jsonb '{"h": 2}', 5, 0, 1, 'ready', 'failed', true),
       ('{"deep": {"er": []}}', null, 0, 0, 2, 'ready', 'failed', true) $$,
  'a replayed job has its payload, headers and the settings of its enqueue');
select cancel(job_id) from jobs;

-- A replay is atomic.
select create_queue('gone', dead_letter_queue => 'letters');
select pg_temp.letter('stays');
select enqueue('gone', '"lost"');
select dead_letter(job_id, token) from claim('gone', 'w');
select drop_queue('gone');
select throws_ok(
  $$ select redrive_queue('letters') $$, 'JQ001', null, 'a dropped original queue raises JQ001');
select throws_ok(
  $$ select redrive_queue('letters', dry_run => true) $$, 'JQ001', null, 'a dry run raises it too');
select is((select count(*) from jobs where queue = 'letters'), 2::bigint,
  'no dead letter is deleted');
select is((select count(*) from jobs where queue = 'q'), 0::bigint, 'no job is enqueued');
select is((select count(*) from redrive_queue('letters', 1)), 1::bigint,
  'n can stop before the invalid dead letter');
select create_queue('gone');
select is((select count(*) from redrive_queue('letters')), 1::bigint,
  'a recreated queue accepts the replay');
select cancel(job_id) from jobs;
select pg_temp.letter('small');
select pg_temp.letter('too large');
select alter_queue('q', max_payload => 8);
select throws_ok(
  $$ select redrive_queue('letters') $$, 'JQ007', null, 'a reduced max_payload raises JQ007');
select is(
  (select count(*) from jobs where queue = 'letters'), 2::bigint, 'no dead letter is deleted');
select is((select count(*) from jobs), 2::bigint, 'no job is enqueued');
select alter_queue('q', reset => '{max_payload}');
select is((select count(*) from redrive_queue('letters')), 2::bigint,
  'the replay succeeds with the old max_payload');

select job_id as bad from enqueue('letters',
  '{"schema": "pgq_sql.dead-letter.v1", "queue": "q", "payload": 1, "headers": []}') \gset
select throws_ok(format('select redrive_queue(''letters'', dry_run => %L)', dry), '22023', null,
  'invalid headers in a dead letter are rejected; dry run: ' || dry)
from unnest(array[false, true]) dry;
select is(
  pg_temp.error_of('select redrive_queue(''letters'')'), '22023 headers must be a JSON object: letter ' || :bad,
  'DETAIL names the dead letter');
select cancel(:bad);
select job_id as bad from enqueue('letters',
  '{"schema": "pgq_sql.dead-letter.v1", "queue": "nowhere", "payload": 1}') \gset
select is(
  pg_temp.error_of('select redrive_queue(''letters'')'), format('JQ001 no such queue: letter %s: queue "nowhere"', :bad),
  'DETAIL includes the original detail');
select cancel(:bad);

-- A job is not lost even if its dead-letter queue is missing, which the API prevents.
select create_queue('void');
select create_queue('sending', dead_letter_queue => 'void');
update queue set current = false where name = 'void';
select enqueue('sending');
select dead_letter(job_id, token) from claim('sending', 'w');
select is(
  (select count(*) from dead_jobs where queue = 'sending'), 1::bigint,
  'the job falls back to dead_jobs');

-- A deeply nested payload can be readable but exceed the stack when wrapped in a dead letter.
select create_queue('deep', dead_letter_queue => 'letters');
select purge_queue('letters');
do $$
declare
  p jsonb := '1';
begin
  -- Approach the depth limit quickly by parsing, then reach it one level at a time.
  begin
    loop
      p := (repeat('[', 100) || p::text || repeat(']', 100))::jsonb;
    end loop;
  exception when statement_too_complex then
    null;
  end;
  loop
    p := jsonb_build_array(p);
  end loop;
exception when statement_too_complex then
  perform enqueue('deep', p);
end $$;
select enqueue('deep', '"flat"');
select is(
  (select array_agg(outcome) from
    (select array_agg(job_id) as i, array_agg(token) as t from claim('deep', 'w', 2)) x,
    dead_letter_many(x.i, x.t, array['too deep', null])),
  '{dead,dead}', 'a payload that is nested too deeply dies like any other');
select is(
  (select error from dead_jobs where queue = 'deep'), 'too deep',
  'the deep job falls back to dead_jobs');
select is(
  (select payload ->> 'payload' from jobs where queue = 'letters'), 'flat',
  'the other job of the batch becomes a dead letter');

-- Invalid arguments.
select throws_ok($$ select create_queue('x', dead_letter_queue => 'x') $$, 'JQ001', null,
  'a queue cannot be its own dead-letter queue');
select throws_ok($$ select create_queue('x', dead_letter_queue => 'nowhere') $$, 'JQ001', null,
  'an unknown dead-letter queue is rejected');
select throws_ok($$ select create_queue('q', dead_letter_queue => 'nowhere') $$, 'JQ001', null,
  'it is rejected even if the queue exists');
select is((select count(*) from queues where queue = 'x'), 0::bigint, 'no queue was created');
select throws_ok($$ select redrive_queue('nowhere') $$, 'JQ001', null, 'an unknown queue');
select throws_ok(format('select redrive_queue(%s)', arguments), '22023', null,
  format('redrive_queue(%s) is rejected', arguments))
from unnest(array['null', '''letters'', -1', '''letters'', dry_run => null']) arguments;

select * from finish();
rollback;
