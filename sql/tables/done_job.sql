-- done_job: finished and cancelled jobs with keep_done. Only _supersede updates a row.
--
-- keep_until is the time at which the job ended plus its keep_done. The set of
-- partitions is fixed (done_job_expiring, done_job_permanent): a table created at run time would
-- stop logical replicas and fire DDL event triggers.
--
-- Each partition has its own primary key, because pg_restore --clean cannot drop an inherited one.
-- _history_indexes lists a further index of each.
--
-- restore_data also has the keys that _start_of_done reads, even for an acked job. A new column, or
-- a new comment, would need a lock on the table during an upgrade.
--
-- There is no check constraint, because each ack would parse it again.
create table done_job (
  id bigint not null,
  queue_id bigint not null,
  priority integer not null,
  outcome text not null,
  run_at timestamptz not null,
  enqueued_at timestamptz not null,
  settings bigint not null,
  token bigint not null,
  attempt integer not null,
  max_attempts integer,
  worker text,
  expires_at timestamptz,
  redrives integer,
  dedup_key text collate "C",
  group_key text collate "C",
  parent_id bigint,
  headers jsonb,
  payload jsonb not null,
  progress jsonb,
  result jsonb,
  last_error text,
  done_at timestamptz not null,
  keep_until timestamptz not null,
  restore_data jsonb
) partition by range (keep_until);

alter table done_job replica identity full;

create index done_job_done_at on done_job (queue_id, done_at);

comment on table done_job is
  'History of acked and cancelled jobs. sweep removes expired rows.';
comment on column done_job.id is 'Id of the job.';
comment on column done_job.queue_id is 'Id of the queue.';
comment on column done_job.priority is 'Job priority; higher runs first.';
comment on column done_job.outcome is 'acked or cancelled.';
comment on column done_job.run_at is 'When the last attempt was due.';
comment on column done_job.enqueued_at is 'Database time at enqueue.';
comment on column done_job.settings is 'The queue.version in effect at enqueue.';
comment on column done_job.token is 'Token of the last claim.';
comment on column done_job.attempt is 'Number of attempts used.';
comment on column done_job.max_attempts is
  'Maximum number of attempts, including the first. Null uses the queue''s setting.';
comment on column done_job.worker is 'Worker label of the last claim.';
comment on column done_job.expires_at is 'When the job would have expired.';
comment on column done_job.redrives is 'Number of redrives, or null if none.';
comment on column done_job.dedup_key is 'Dedup key, which another job may now hold.';
comment on column done_job.group_key is 'Group of the job, or null.';
comment on column done_job.parent_id is 'Id of the parent job, or null.';
comment on column done_job.headers is 'JSON object of metadata from the producer, or null.';
comment on column done_job.payload is 'JSON payload from the producer.';
comment on column done_job.progress is 'Last progress reported by heartbeat.';
comment on column done_job.result is 'Result passed to ack.';
comment on column done_job.last_error is
  'Error of the last failed attempt (at most 8192 characters), or null.';
comment on column done_job.done_at is 'Database time when the job ended.';
comment on column done_job.keep_until is 'Views show the job until then.';
comment on column done_job.restore_data is
  'What restore_job needs: the job''s own settings, by column of job, and had_prerequisites. Null '
  'if the job was acked, or cancelled under release 0001.';
