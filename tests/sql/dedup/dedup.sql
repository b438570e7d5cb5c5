-- dedup_key: one live job per key and queue. `ignore` keeps that job and `replace` overwrites it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(78);
select create_queue('q', max_attempts => 3), create_queue('other');

-- Returns the jobs of queue q.
create function pg_temp.only_job() returns setof jobs language sql as
  $$ select * from pgq_sql.jobs where queue = 'q' $$;
-- Replaces all jobs with one holder of key k in the given state, and returns its id.
create function pg_temp.holder(state text) returns bigint language plpgsql as $$
declare
  id bigint;
  token bigint;
begin
  perform pgq_sql.purge_queue('q');
  delete from pgq_sql.job;
  select job_id into id from pgq_sql.enqueue('q', '"old"', dedup_key => 'k', headers => '{"h": 1}',
    delay => case when state = 'scheduled' then '1 h'::interval end);
  if state = 'suspended' then
    perform pgq_sql.suspend(id);
  elsif state in ('running', 'retrying', 'lease expired') then
    select c.token into token from pgq_sql.claim('q', 'w') c;
    if state = 'retrying' then
      perform pgq_sql.retry(id, token, 'boom', '1 h');
    elsif state = 'lease expired' then
      update pgq_sql.job set lease_until = pgq_sql._now() - interval '1 s';
    end if;
  end if;
  return id;
end
$$;

-- ignore
select job_id as first from enqueue('q', '"a"', dedup_key => 'k') \gset
select is((select dedup_key from get_job(:first)), 'k', 'get_job shows the key');
select last_value as ids from job_id_seq \gset
select results_eq(
  $$ select job_id, outcome from enqueue('q', '"b"', priority => 9, dedup_key => 'k') $$,
  format($$ values (%s::bigint, 'existing') $$, :first),
  'the default mode returns the existing job');
select results_eq(
  $$ select job_id, outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'ignore') $$,
  format($$ values (%s::bigint, 'existing') $$, :first), 'ignore returns the existing job');
select is((select last_value from job_id_seq), :ids::bigint, 'a duplicate consumes no id');
select results_eq(
  $$ select payload, priority from pg_temp.only_job() $$, $$ values (jsonb '"a"', 0) $$,
  'the existing job is unchanged');
select is((select outcome from enqueue('q', dedup_key => 'K')), 'inserted',
  'keys are case-sensitive');
select is(
  (select outcome from enqueue('other', dedup_key => 'k')), 'inserted',
  'keys are scoped to a queue');
select is(
  (select outcome from enqueue('q')), 'inserted', 'jobs without a key are not deduplicated');

create function pg_temp.duplicate_outcome(state text) returns text language plpgsql as $$
declare
  id constant bigint := pg_temp.holder(state);
  result record;
begin
  result := pgq_sql.enqueue('q', dedup_key => 'k');
  return result.outcome || case when result.job_id = id then ', the same' else ', another' end;
end
$$;
select is(pg_temp.duplicate_outcome(state), 'existing, the same', 'ignore finds a job that is ' || state)
from unnest(array['ready', 'scheduled', 'suspended', 'retrying', 'running', 'lease expired']) state;

-- replace
select pg_temp.holder('ready') as id \gset
select enqueue('q', '"next"');
select run_at as due from get_job(:id) \gset
select last_value as ids from job_id_seq \gset
select results_eq(
  $$ select job_id, outcome
     from enqueue('q', '"new"', dedup_key => 'k', dedup_mode => 'replace', max_attempts => 7) $$,
  format($$ values (%s::bigint, 'replaced') $$, :id), 'replace keeps the id');
select is((select last_value from job_id_seq), :ids::bigint, 'replace consumes no id');
select results_eq(
  format($$ select payload, headers, max_attempts, run_at, attempt, state from get_job(%s) $$, :id),
  format($$ values (jsonb '"new"', null::jsonb, 7, timestamptz %L, 0, 'ready') $$, :'due'),
  'replace changes contents and options but not the run time');
select results_eq(
  $$ select payload from claim('q', 'w', 10) $$, $$ values (jsonb '"new"'), ('"next"') $$,
  'a replaced job keeps its position');

select pg_temp.holder('ready') as id \gset
select run_at as due from get_job(:id) \gset
select is(
  (select outcome from enqueue('q', priority => 3, dedup_key => 'k', dedup_mode => 'replace')),
  'replaced', 'replace with another priority');
select ok(
  (select job_id = :id and priority = 3 and run_at > :'due' from pg_temp.only_job()),
  'the job moves to the end of the new priority');
select is(
  (select outcome from enqueue('q', delay => '1 h', dedup_key => 'k', dedup_mode => 'replace')),
  'replaced', 'replace with a run time');
select results_eq(
  $$ select job_id, state, priority from pg_temp.only_job() $$,
  format($$ values (%s::bigint, 'scheduled', 0) $$, :id), 'the job gets the new run time');

select pg_temp.holder('scheduled') as id \gset
select run_at as due from get_job(:id) \gset
select enqueue('q', '"new"', dedup_key => 'k', dedup_mode => 'replace');
select results_eq(
  $$ select job_id, payload, state, run_at from pg_temp.only_job() $$,
  format($$ values (%s::bigint, jsonb '"new"', 'scheduled', timestamptz %L) $$, :id, :'due'),
  'a scheduled job stays scheduled');
select enqueue('q', delay => '0', dedup_key => 'k', dedup_mode => 'replace');
select is((select job_id from claim('q', 'w')), :id::bigint, 'delay 0 makes it ready');

select pg_temp.holder('suspended') as id \gset
select is(
  (select outcome from enqueue('q', '"new"', dedup_key => 'k', dedup_mode => 'replace')),
  'replaced', 'replace of a suspended job');
select results_eq(
  $$ select job_id, payload, state from pg_temp.only_job() $$,
  format($$ values (%s::bigint, jsonb '"new"', 'suspended') $$, :id), 'it stays suspended');
select is_empty($$ select from claim('q', 'w') $$, 'it is not claimed');
select enqueue('q', delay => '1 h', dedup_key => 'k', dedup_mode => 'replace');
select ok(
  (select state = 'suspended' and run_at > _now() + interval '59 min' from pg_temp.only_job()),
  'it stays suspended with a new run time');
select is(resume(:id), 'resumed', 'it can be resumed');
select is((select state from pg_temp.only_job()), 'scheduled', 'it is scheduled after resume');

select pg_temp.holder('retrying') as id \gset
select is(
  (select outcome from enqueue('q', '"new"', dedup_key => 'k', dedup_mode => 'replace')),
  'replaced', 'replace of a job that waits for its retry');
select results_eq(
  $$ select job_id, payload, state, attempt, token, last_error from pg_temp.only_job() $$,
  format($$ values (%s::bigint, jsonb '"new"', 'ready', 0, 1::bigint, null::text) $$, :id),
  'replace resets the attempts and the backoff, but not the token');
select results_eq(
  $$ select attempt, token from claim('q', 'w') $$, $$ values (1, 2::bigint) $$,
  'the next claim has a higher token');
select is(ack(:id, 1), 'lost', 'the old token is fenced out');

select pg_temp.holder('running') as id \gset
select job_id as successor from enqueue('q', '"new"', dedup_key => 'k', dedup_mode => 'replace')
where outcome = 'inserted' \gset
select isnt(:successor::bigint, :id::bigint, 'a running job gets a successor');
select results_eq(
  $$ select payload, state from pg_temp.only_job() order by job_id $$,
  $$ values (jsonb '"old"', 'running'), ('"new"', 'waiting') $$, 'the running job is unchanged');
select is(
  (select job_id from enqueue('q', dedup_key => 'k')), :successor::bigint,
  'the successor has the key');
select is(ack(:id, 1), 'acked', 'the running job ends');
select is(
  (select outcome from enqueue('q', dedup_key => 'k')), 'existing',
  'its ack does not free the successor''s key');
select is(
  (select outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')), 'replaced',
  'the successor can be replaced');
select cancel(:successor);
select is(
  (select outcome from enqueue('q', dedup_key => 'k')), 'inserted',
  'cancelling the successor frees the key');

select pg_temp.holder('running') as id \gset
select job_id as successor from enqueue('q', dedup_key => 'k', dedup_mode => 'replace') \gset
select is(retry(:id, 1, delay => '0'), 'cancelled', 'a predecessor that fails is cancelled');
select is(
  (select outcome from enqueue('q', dedup_key => 'k')), 'existing', 'that does not free the key');
select is(
  (select job_id from enqueue('q', dedup_key => 'k')), :successor::bigint,
  'the successor still holds the key');

select pg_temp.holder('lease expired') as id \gset
select is(
  (select outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')), 'inserted',
  'a job whose lease expired counts as running until it is swept');

-- Events that free a key.
create function pg_temp.outcome_after(state text, way text) returns text language plpgsql as $$
declare
  id constant bigint := pg_temp.holder(state);
  left_over boolean;
begin
  execute replace(way, ':id', id::text);
  left_over := exists (select from pgq_sql.dedup d where d.job_id = id);
  return (pgq_sql.enqueue('q', dedup_key => 'k')).outcome
    || case when left_over then ', its row is there' else '' end;
end
$$;
select is(
  pg_temp.outcome_after(state, 'select ' || way), 'inserted', 'the key is free after ' || way)
from (values
  ('running', 'ack(:id, 1)'),
  ('running', 'ack_many(array[:id], array[1])'),
  ('running', 'dead_letter(:id, 1)'),
  ('running', 'cancel(:id)'),
  ('ready', 'cancel(:id)'),
  ('ready', 'pop(''q'')'),
  ('suspended', 'purge_queue(''q'')')
) v (state, way);
select is(
  pg_temp.outcome_after('running', 'update job set attempt = 3; select retry(:id, 1)'), 'inserted',
  'the key is free after the last attempt');
select is(
  pg_temp.outcome_after('ready', 'update job set expires_at = _now(); select sweep()'), 'inserted',
  'the key is free after expiry');
select is(
  pg_temp.outcome_after('running', 'select release(:id, 1)'), 'existing, its row is there',
  'release keeps the key');
select is(
  pg_temp.outcome_after('running', 'select retry(:id, 1)'), 'existing, its row is there',
  'retry keeps the key');
select pg_temp.holder('running') as id \gset
select dead_letter(:id, 1);
select redrive(array[:id]);
select is(dedup_key, null, 'a redriven job has no key') from pg_temp.only_job();

-- A stale row of dedup.
insert into dedup (queue_id, key, job_id) select id, 'stale', 0 from queue where name = 'q';
select is((select outcome from enqueue('q', dedup_key => 'stale')), 'inserted',
  'a stale key is reused');
select is((select outcome from enqueue('q', dedup_key => 'stale')), 'existing',
  'the new job holds it');
savepoint before;
select enqueue('q', dedup_key => 'undone');
rollback to before;
select is((select outcome from enqueue('q', dedup_key => 'undone')), 'inserted',
  'a rollback frees the key');

-- Invalid arguments.
select throws_ok(
  format('select enqueue(''q'', %s)', argument), '22023', null, argument || ' is rejected')
from unnest(array[
  'dedup_key => ''''',
  'dedup_key => repeat(''ä'', 501)',
  'dedup_key => ''k'', dedup_mode => ''merge''',
  'dedup_mode => ''replace'''
]) argument;
select lives_ok(
  $$ select enqueue('q', dedup_key => repeat('ä', 500)) $$, 'a key may have 1000 bytes');

-- enqueue_many
delete from job;
select job_id as id from enqueue('q', '"there"', dedup_key => 'b') \gset
select last_value as ids from job_id_seq \gset
select results_eq(
  $$ select ordinal, outcome, job_id = (select j.job_id from jobs j where j.dedup_key = 'b')
     from enqueue_many('q', array['1', '2', '3', '4', '5']::jsonb[],
       dedup_keys => array['a', 'b', null, 'a', null], priorities => array[1, 2, 3, 4, null]) $$,
  $$ values (1::bigint, 'inserted', false), (2, 'existing', true), (3, 'inserted', false),
       (4, 'existing', false), (5, 'inserted', false) $$,
  'outcomes are in input order; the first of two equal keys wins');
select is(
  (select last_value from job_id_seq), :ids + 3::bigint,
  'only inserted items consume an id');
select results_eq(
  $$ select payload, priority, dedup_key collate "default" from pg_temp.only_job()
     order by job_id $$,
  $$ values (jsonb '"there"', 0, 'b'), ('1', 1, 'a'), ('3', 3, null), ('5', 0, null) $$,
  'only the new items are stored');
select results_eq(
  $$ select ordinal, outcome
     from enqueue_many('q', array['6', '7', '8']::jsonb[], dedup_keys => array['b', 'c', 'c'],
       dedup_mode => 'replace', headers => array[null, null, '{"h": 8}']::jsonb[]) $$,
  $$ values (1::bigint, 'replaced'), (2, 'inserted'), (3, 'replaced') $$,
  'replace: the last of two equal keys wins');
select results_eq(
  $$ select dedup_key collate "default", payload, headers from pg_temp.only_job()
     where dedup_key in ('b', 'c') order by dedup_key $$,
  $$ values ('b', jsonb '6', null::jsonb), ('c', '8', '{"h": 8}') $$,
  'the last contents are stored');
select is(
  pg_temp.error_of($$ select enqueue_many('q', array['1', '2']::jsonb[],
    dedup_keys => array['x', '']) $$),
  '22023 dedup_key must have 1 to 1000 bytes: item 2: 0 bytes',
  'DETAIL names the item with an invalid key');
select is(
  pg_temp.error_of($$ select enqueue_many('q', array['1', '2']::jsonb[],
    dedup_keys => array['x', 'y'], priorities => array[1, 40000]) $$),
  '22023 priority is out of range: item 2: priority = 40000',
  'DETAIL names the item with an invalid priority');
select throws_ok(format('select enqueue_many(''q'', array[''1'']::jsonb[], %s)', argument),
  '22023', null, argument || ' is rejected')
from unnest(array[
  'dedup_keys => array[''x'', ''y'']',
  'dedup_keys => array[''x''], dedup_mode => ''merge''',
  'dedup_keys => array[null], dedup_mode => ''merge''',
  'dedup_mode => ''replace'''
]) argument;
select is(
  (select count(*) from dedup where key in ('x', 'y')), 0::bigint,
  'rejected batches leave no keys');

-- A replaced job keeps its past run time, but its expiry counts from now.
select enqueue('q', '"first"', dedup_key => 'waited');
select set_config('test.ahead', '1 hour', true);
select enqueue('q', '"second"', dedup_key => 'waited', dedup_mode => 'replace',
  expires_in => '1 minute');
select sweep();
select is((select count(*) from jobs where payload = '"second"'), 1::bigint,
  'a replaced job does not expire at once');

select * from finish();
rollback;
