-- replacement: the calls by which triggers have replaced jobs in an open transaction.
--
-- PostgreSQL cannot remove a row version before the transaction that deleted it ends, and each new
-- version of a job checks all earlier ones in job_pkey. Replacing one job for every row of a large
-- statement would therefore take quadratic time. After 100 replacements of a key, enqueue only
-- appends the arguments here, and the last call is applied at commit. The transaction has locked
-- the key and the job by then, so no other transaction can observe the difference.
--
-- No row outlives its transaction. The columns avoid xid8 and tid, which make Alembic warn.
create table replacement (
  xact bigint not null default pg_current_xact_id()::text::bigint,
  queue_id bigint not null,
  key text collate "C" not null,
  seq bigint generated always as identity,
  calls bigint not null,
  job_id bigint not null,
  job_row text,
  timing text not null,
  settings bigint,
  payload jsonb,
  priority integer,
  delay interval,
  run_at timestamptz,
  max_attempts integer,
  visibility_timeout interval,
  expires_in interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange,
  group_key text,
  dedup_mode text,
  dedup_for interval,
  dedup_max_wait interval,
  on_dead text,
  headers jsonb,
  keep_done interval,
  primary key (xact, queue_id, key, seq)
);

create function _replacement_committed()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  perform _apply_replacement(new.queue_id, new.key);
  delete from replacement r where (r.xact, r.queue_id, r.key) = (new.xact, new.queue_id, new.key);
  return null;
end
$$;

create constraint trigger replacement_committed
after insert on replacement
deferrable initially deferred
for each row when (new.calls = 1)
execute function _replacement_committed();

comment on function _replacement_committed is 'Applies a deferred replacement at commit. Private.';
comment on table replacement is
  'Replacements made by triggers. Appended by enqueue and deleted at commit.';
comment on column replacement.xact is 'The transaction that made the call.';
comment on column replacement.queue_id is 'Id of the queue.';
comment on column replacement.key is 'The dedup key.';
comment on column replacement.seq is 'The highest value of a key marks its last call.';
comment on column replacement.calls is 'Number of calls for the key, including this one.';
comment on column replacement.job_id is 'The job that the call replaces.';
comment on column replacement.job_row is 'The ctid of the job. If stale, no call is deferred.';
comment on column replacement.timing is 'The arguments that decide the run time and retention.';
comment on column replacement.settings is 'The queue.version of a deferred call, otherwise null.';
comment on column replacement.payload is 'Argument of a deferred call.';
comment on column replacement.priority is 'Argument of a deferred call.';
comment on column replacement.delay is 'Argument of a deferred call.';
comment on column replacement.run_at is 'Argument of a deferred call.';
comment on column replacement.max_attempts is 'Argument of a deferred call.';
comment on column replacement.visibility_timeout is 'Argument of a deferred call.';
comment on column replacement.expires_in is 'Argument of a deferred call.';
comment on column replacement.retry_backoff is 'Argument of a deferred call.';
comment on column replacement.retry_factor is 'Argument of a deferred call.';
comment on column replacement.retry_delay is 'Argument of a deferred call.';
comment on column replacement.retry_max_delay is 'Argument of a deferred call.';
comment on column replacement.retry_jitter is 'Argument of a deferred call.';
comment on column replacement.group_key is 'Argument of a deferred call.';
comment on column replacement.dedup_mode is 'Argument of a deferred call.';
comment on column replacement.dedup_for is 'Argument of a deferred call.';
comment on column replacement.dedup_max_wait is 'Argument of a deferred call.';
comment on column replacement.on_dead is 'Argument of a deferred call.';
comment on column replacement.headers is 'Argument of a deferred call.';
comment on column replacement.keep_done is 'History retention of a deferred call, or null.';
