-- dead_job: complete copies of jobs that failed permanently, kept for their keep_dead.
create table dead_job (
  id bigint primary key,
  queue_id bigint not null,
  priority integer not null,
  run_at timestamptz not null,
  enqueued_at timestamptz not null,
  settings bigint not null,
  token bigint not null,
  attempt integer not null,
  worker text,
  expires_at timestamptz,
  expires_in interval,
  keep_done interval,
  redrives integer,
  dedup_key text collate "C",
  group_key text collate "C",
  linked boolean,
  parent_id bigint,
  tree_id bigint,
  on_dead text,
  progress jsonb,
  max_attempts integer,
  visibility_timeout interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange,
  headers jsonb,
  payload jsonb not null,
  reason text not null,
  error text,
  dead_at timestamptz not null,
  blocks boolean not null default false
);

create index dead_job_dead_at on dead_job (queue_id, dead_at);
create index dead_job_blocks on dead_job (queue_id, group_key) where blocks;

comment on table dead_job is
  'Dead jobs. Inserted by _move_to_dead; deleted by redrive, discard_dead and sweeps.';
comment on column dead_job.id is 'Id of the job.';
comment on column dead_job.queue_id is 'Id of the queue.';
comment on column dead_job.priority is 'Job priority; higher runs first.';
comment on column dead_job.run_at is 'When the last attempt was due.';
comment on column dead_job.enqueued_at is 'Database time at enqueue.';
comment on column dead_job.settings is 'The queue.version in effect at enqueue.';
comment on column dead_job.token is 'Token of the last claim. A redrive preserves it.';
comment on column dead_job.attempt is 'Number of attempts used.';
comment on column dead_job.worker is 'Worker label of the last claim.';
comment on column dead_job.expires_at is 'When the job would have expired.';
comment on column dead_job.expires_in is
  'Time from a job''s run time to its expiry. Null uses the queue''s setting.';
comment on column dead_job.keep_done is
  'History retention, from the options or the queue at enqueue. Null keeps no history.';
comment on column dead_job.redrives is 'Number of redrives, or null if none.';
comment on column dead_job.dedup_key is 'Dedup key, which another job may now hold.';
comment on column dead_job.group_key is 'Group of the job, or null.';
comment on column dead_job.linked is 'Whether the job appears in link other than as a child.';
comment on column dead_job.parent_id is 'Id of the parent job, or null.';
comment on column dead_job.tree_id is 'Id of the root job, or null if the job has no parent.';
comment on column dead_job.on_dead is
  'Action when a child or dependency fails: run, cancel or hold. Null means run for a child and '
  'cancel for a dependency.';
comment on column dead_job.progress is 'Last progress reported by heartbeat.';
comment on column dead_job.max_attempts is
  'Maximum number of attempts, including the first. Null uses the queue''s setting.';
comment on column dead_job.visibility_timeout is
  'Length of a lease. Null uses the queue''s setting.';
comment on column dead_job.retry_backoff is
  'fixed, linear or exponential. Null uses the queue''s setting.';
comment on column dead_job.retry_factor is
  'Base of exponential backoff. Null uses the queue''s setting.';
comment on column dead_job.retry_delay is
  'Delay before the first retry. Null uses the queue''s setting.';
comment on column dead_job.retry_max_delay is
  'Maximum retry delay, before jitter. Null uses the queue''s setting.';
comment on column dead_job.retry_jitter is
  'Range of the uniform random factor applied to a retry delay. Null uses the queue''s setting.';
comment on column dead_job.headers is 'JSON object of metadata from the producer, or null.';
comment on column dead_job.payload is 'JSON payload from the producer.';
comment on column dead_job.reason is
  'failed, max attempts exceeded, max crashes reached, expired, parent died or queue dropped.';
comment on column dead_job.error is 'Error of the last attempt, at most 8192 characters.';
comment on column dead_job.dead_at is 'Database time when the job died.';
comment on column dead_job.blocks is
  'Whether the job blocks its group until it is redriven, discarded or unblocked.';
