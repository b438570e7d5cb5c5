-- Queue policies: how many jobs per key are accepted, and how many run at once.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(58);

-- Enqueues a job and returns the outcome.
create function pg_temp.put(queue text, payload text, key text default null, mode text default null)
returns text
language sql
as $$
  select outcome from enqueue(queue, to_jsonb(payload), dedup_key => key, dedup_mode => mode)
$$;
create function pg_temp.take_sorted(queue text)
returns text
language sql
as $$
  select coalesce(string_agg(c.payload #>> '{}', ' ' order by c.job_id), '') from claim(queue, 'w', 10) c
$$;

-- standard: only jobs with a key are deduplicated.
select create_queue('standard');
select is(pg_temp.put('standard', 'a') || pg_temp.put('standard', 'b'), 'insertedinserted',
  'standard: all jobs are accepted');
select is(pg_temp.take_sorted('standard'), 'a b', 'standard: all jobs run');

-- short: one unclaimed job per key.
select create_queue('short', policy => 'short', retry_delay => '0');
select is(pg_temp.put('short', 'a'), 'inserted', 'short: the first job is accepted');
select is(pg_temp.put('short', 'b'), 'existing', 'the second is a duplicate');
select is(pg_temp.put('short', 'k', 'k'), 'inserted', 'another key is accepted');
select is(pg_temp.put('short', 'l', 'k'), 'existing', 'that key is deduplicated too');
select is(pg_temp.put('short', 'a2', mode => null), 'existing', 'a null mode means ignore');
select is(pg_temp.take_sorted('short'), 'a k', 'both keys run');
select is(pg_temp.put('short', 'c'), 'inserted', 'a claim frees the key');
select is(pg_temp.put('short', 'd'), 'existing', 'the new job holds the key');
select is(pg_temp.take_sorted('short'), 'c', 'jobs of one key run concurrently');
select is(pg_temp.put('short', 'e'), 'inserted', 'the key is free again');
select is(pg_temp.settle('retry', 'a'), 'retried', 'a running job is retried');
select is(pg_temp.put('short', 'f'), 'existing', 'the unclaimed job keeps the key');
select is(pg_temp.take_sorted('short'), 'a e', 'the retry and the new job run');
select is(pg_temp.put('short', 'g'), 'inserted', 'the empty key is free');
select is(pg_temp.put('short', 'h', 'k'), 'inserted', 'key k is free');
select is(pg_temp.put('short', 'i', 'k', 'replace'), 'replaced',
  'replace overwrites the unclaimed job');

-- singleton: one running job per key.
select create_queue('singleton', policy => 'singleton', retry_delay => '0');
select is(pg_temp.put('singleton', x), 'inserted', 'singleton: ' || x || ' is accepted')
from unnest(array['a', 'b', 'c']) x;
select is(pg_temp.put('singleton', 'k1', 'k'), 'inserted', 'a job with a key is accepted');
select is(pg_temp.put('singleton', 'k2', 'k'), 'inserted',
  'a second job with that key is accepted');
select is(pg_temp.take_sorted('singleton'), 'a k1', 'one job per key runs');
select is(pg_temp.take_sorted('singleton'), '', 'the others wait');
select is(pg_temp.settle('retry', 'a') || pg_temp.take_sorted('singleton'), 'retrieda',
  'a retry keeps its slot');
select is(pg_temp.settle('ack', 'a') || pg_temp.take_sorted('singleton'), 'ackedb',
  'ack frees the slot');
select is(pg_temp.settle('dead_letter', 'b') || pg_temp.take_sorted('singleton'), 'deadc',
  'dead_letter frees the slot');
select isnt_empty($$ select * from redrive(queue => 'singleton') $$, 'a job is redriven');
select is(pg_temp.take_sorted('singleton'), '', 'the redriven job waits');
select is(pg_temp.settle('ack', 'c') || pg_temp.take_sorted('singleton'), 'ackedb',
  'it runs when the slot is free');
select throws_ok($$ select enqueue('singleton', dedup_key => 'k', dedup_mode => 'replace') $$, '22023',
  'dedup_mode and dedup_for are not allowed with queue policy "singleton"',
  'singleton rejects dedup_mode');

-- stately: one unclaimed and one running job per key.
select create_queue('stately', policy => 'stately', retry_delay => '0');
select is(pg_temp.put('stately', 'a') || pg_temp.put('stately', 'b'), 'insertedexisting',
  'stately: one job is accepted');
select is(pg_temp.take_sorted('stately'), 'a', 'it runs');
select is(pg_temp.put('stately', 'c') || pg_temp.put('stately', 'd'), 'insertedexisting',
  'one more job is accepted');
select is(pg_temp.take_sorted('stately'), '', 'it waits for the running job');
select is(pg_temp.settle('retry', 'a') || pg_temp.take_sorted('stately'), 'retrieda',
  'it waits for the retry');
select is(pg_temp.put('stately', 'e'), 'existing', 'it still holds the key');
select is(pg_temp.settle('ack', 'a') || pg_temp.take_sorted('stately'), 'ackedc',
  'it runs after the ack');

-- exclusive: one live job per key.
select create_queue('exclusive', policy => 'exclusive', max_attempts => 1);
select is(pg_temp.put('exclusive', 'a') || pg_temp.put('exclusive', 'b'), 'insertedexisting',
  'exclusive: one job is accepted');
select is(pg_temp.take_sorted('exclusive'), 'a', 'it runs');
select is(pg_temp.put('exclusive', 'c'), 'existing', 'a running job holds the key');
select is(pg_temp.settle('retry', 'a') || pg_temp.put('exclusive', 'd'), 'deadinserted',
  'a dead job frees the key');
select isnt_empty($$ select * from redrive(queue => 'exclusive') $$, 'redrive bypasses the key');
select is(pg_temp.take_sorted('exclusive'), 'a', 'only the redriven job runs');
select is(pg_temp.take_sorted('exclusive') || pg_temp.settle('ack', 'a') || pg_temp.take_sorted('exclusive'), 'ackedd',
  'the other job runs after it');

-- Batches.
select is(
  (select string_agg(outcome, ' ' order by ordinal) from enqueue_many('exclusive',
    array['1', '2', '3']::jsonb[], dedup_keys => array[null, 'x', 'x'])),
  'existing inserted existing', 'enqueue_many: exclusive');
select is(
  (select string_agg(outcome, ' ' order by ordinal) from enqueue_many('stately',
    array['1', '2', '3']::jsonb[])), 'inserted existing existing', 'enqueue_many: stately');
select is(
  (select string_agg(outcome, ' ' order by ordinal) from enqueue_many('singleton',
    array['"m"', '"n"', '"o"']::jsonb[], dedup_keys => array['m', 'm', null])),
  'inserted inserted inserted', 'enqueue_many: singleton');
select is(pg_temp.take_sorted('singleton'), 'm', 'one job per key runs');

-- Invalid arguments.
select throws_ok(format('select %s', call), '22023', message, message)
from (
  values
    ('create_queue(''x'', policy => ''none'')', 'unknown policy'),
    ('create_queue(''x'', policy => ''stately'', group_limit => 2)',
      'group_limit must be 1 with queue policy "stately"'),
    ('enqueue(''short'', group_key => ''g'')', 'group_key is not allowed with queue policy "short"'),
    ('enqueue_many(''short'', array[''1'']::jsonb[], group_keys => array[''g''])',
      'group_key is not allowed with queue policy "short"')
) x (call, message);

-- A dedup window combined with a policy.
select is(
  (select string_agg((enqueue('short', dedup_key => 'w', dedup_for => '1 min')).outcome, ' ')
    from generate_series(1, 2)), 'inserted existing', 'a window opens');
select pg_temp.take_sorted('short');
select is((enqueue('short', dedup_key => 'w', dedup_for => '1 min')).outcome, 'existing',
  'a claim does not free the key during the window');
select set_config('test.ahead', '61 s', true);
select is((enqueue('short', dedup_key => 'w', dedup_for => '1 min')).outcome, 'inserted',
  'the key is free after the window');

select enqueue_many('singleton', '{7}', dedup_keys => '{linked}', on_dead => 'run');
select is(
  (select group_key from jobs where payload = '7'), 'linked',
  'singleton: a batch with link options is still grouped by key');

select * from finish();
rollback;
