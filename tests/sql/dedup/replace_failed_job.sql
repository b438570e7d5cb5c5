-- A replacement does not inherit the backoff of the job before it, but keeps any other delay.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(9);

-- Replaces the job of a key, and returns how long from now it is due.
create function pg_temp.replace(key text, group_key text default null) returns interval
language sql as $$
  select enqueue('q', to_jsonb(key), dedup_key => key, dedup_mode => 'replace',
    group_key => replace.group_key);
  select greatest(run_at - _now(), '0') from jobs where dedup_key = key;
$$;

select create_queue('q', retry_delay => '1 min');
select enqueue('q', dedup_key => 'backoff');
select retry(job_id, token) from claim('q', 'w');
select pg_temp.replace('backoff');
select is(pg_temp.take(), 'backoff', 'a replacement does not wait for the backoff');

select enqueue('q', dedup_key => 'asked');
select retry(job_id, token, delay => '1 h') from claim('q', 'w');
select pg_temp.replace('asked');
select is(pg_temp.take(), 'asked', 'nor for the delay that retry was given');

select enqueue('q', dedup_key => 'step');
select job_id as id, token from claim('q', 'w') \gset
select save_retry_state(:id, :token, 1, error => 'down');
select release(:id, :token, '1 h');
select pg_temp.replace('step');
select is(pg_temp.take(), 'step', 'nor for a retry that uses no attempt');

select enqueue('q', dedup_key => 'suspended');
select job_id as id, retry(job_id, token) from claim('q', 'w') \gset
select suspend(:id);
select pg_temp.replace('suspended');
select is(pg_temp.take(), '', 'a failed job that is suspended stays so');
select resume(:id);
select is(pg_temp.take(), 'suspended', 'and is due when it is resumed');

select enqueue('q', dedup_key => 'grouped', group_key => 'g');
select pg_temp.put_group('later', 'g');
select retry(job_id, token) from claim('q', 'w');
select pg_temp.replace('grouped', 'g');
select is(pg_temp.take(), 'grouped', 'in a group, it is due at once and keeps its position');

select enqueue('q', dedup_key => 'snoozed');
select release(job_id, token, '1 h') from claim('q', 'w');
select is(pg_temp.replace('snoozed'), '1 h', 'a snooze is no backoff');

select enqueue('q', dedup_key => 'holder', group_key => 'h', expires_in => '1 day');
select release(job_id, token, '1 h') from claim('q', 'w');
select is(pg_temp.replace('holder', 'h'), '1 h', 'nor is that of a slot holder');

select enqueue('q', dedup_key => 'moved', delay => '1 h',
  options => '{"attempt": 2, "last_error": "elsewhere"}');
select is(pg_temp.replace('moved'), '1 h', 'nor the delay of a job that has not started here');

select * from finish();
rollback;
