-- job: every live job. docs/internals/job-states.md describes how the columns encode its state.
--
-- A plain claim changes only token, lease_until, attempt and worker. No index or index predicate
-- may contain them, so that the claim is a HOT update, which writes less than half the WAL. The
-- fillfactor leaves room for the second row version. The four columns are adjacent because
-- PostgreSQL omits the unchanged prefix and suffix of a row from the WAL.
--
-- A claim from a group also changes the indexed column `turn` and is not HOT. In exchange,
-- job_place finds a group's slot holders without scanning its backlog. job_line orders the rest of
-- the group. In both indexes, `lane_id >> 16` is _queue_of(lane_id) and turn 1 is
-- _turn_holds_slot().
--
-- The predicate of job_claim is true for every row, but only statements that repeat it can use the
-- index. Otherwise `id = any (ids)`, planned on a nearly empty table, could scan the whole index.
--
-- A job without its own on_dead gets the value `declared` with its first declared child. That value
-- acts as cancel, and is removed when the job becomes runnable. A child that the handler adds later
-- therefore has the default, run.
--
-- There is no foreign key to queue, because each enqueue would lock the queue's row. There are no
-- check constraints, because each writing statement would parse them again.
create table job (
  id bigint generated always as identity primary key,
  lane_id bigint not null,
  run_at timestamptz not null,
  enqueued_at timestamptz not null,
  settings bigint not null,
  turn smallint,
  awaited boolean,
  token bigint not null default 0,
  lease_until timestamptz,
  attempt integer not null default 0,
  worker text,
  last_error text,
  expires_at timestamptz,
  expires_in interval,
  keep_done interval,
  resume_at timestamptz,
  redrives integer,
  dedup_key text collate "C",
  group_key text collate "C",
  linked boolean,
  waits_for bigint,
  children bigint,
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
  payload jsonb not null
) with (
  fillfactor = 45,
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 5000,
  autovacuum_vacuum_insert_scale_factor = 0.1,
  autovacuum_vacuum_cost_delay = 0
);

create index job_claim on job (lane_id, run_at, id) where lane_id > 0;
create index job_expires on job (expires_at) where expires_at is not null;
create index job_line on job (
  (lane_id >> 16), group_key, turn, (coalesce(resume_at, run_at)), id)
where group_key is not null and turn <> 1;
create index job_place on job ((lane_id >> 16), group_key, run_at)
where group_key is not null and turn = 1;

comment on table job is
  'Live jobs, from enqueue until they are acked, cancelled, purged or dead-lettered.';
comment on column job.id is 'Never reused. Orders jobs with the same lane and run_at.';
comment on column job.lane_id is 'queue_id * 65536 + priority + 32768, see table lane.';
comment on column job.run_at is
  'Earliest time to run, and the order within a lane. Infinity while parked or suspended.';
comment on column job.enqueued_at is 'Database time at enqueue.';
comment on column job.settings is 'The queue.version in effect at enqueue.';
comment on column job.turn is
  'State within a group or dependency graph: 0 queued, 1 holds a slot, 2 unparked, 3 parked for a '
  'slot, 4 parked on waits_for. Null if neither restricts the job.';
comment on column job.awaited is
  'Whether deleting the job must unpark the next job of its group, or notify the consumers that '
  'wait under max_running.';
comment on column job.token is
  'Fencing token. Each claim increases it; the high 32 bits are the epoch.';
comment on column job.lease_until is 'End of the lease, or null if the job is not claimed.';
comment on column job.attempt is 'Number of claims that were not released; 1 in the first attempt.';
comment on column job.worker is 'Worker label of the current claim.';
comment on column job.last_error is
  'Error of the last failed attempt (at most 8192 characters), or null.';
comment on column job.expires_at is 'When the unfinished job is dead-lettered, or null for never.';
comment on column job.expires_in is 'The job''s own setting, kept to recompute expires_at.';
comment on column job.keep_done is
  'History retention, from the options or the queue at enqueue. Null keeps no history.';
comment on column job.resume_at is
  'The run_at before the job was parked or suspended. In a group, its sort position once run_at '
  'has changed.';
comment on column job.redrives is
  'Number of redrives; null means none. A job with options in side tables starts with 0 instead, '
  'see _has_side_rows.';
comment on column job.dedup_key is 'Dedup key (see table dedup), or null.';
comment on column job.group_key is 'Group of the job, or null.';
comment on column job.linked is 'Whether the job appears in link other than as a child.';
comment on column job.waits_for is
  'The child or dependency on which the job is parked or held, or null.';
comment on column job.children is
  'Number of children when evaluation found the job runnable. Null if it is not evaluated.';
comment on column job.parent_id is 'Id of the parent job, or null.';
comment on column job.tree_id is 'Id of the root job, or null if the job has no parent.';
comment on column job.on_dead is
  'Action when a child or dependency fails: run, cancel or hold. Null means run for a child and '
  'cancel for a dependency.';
comment on column job.progress is 'Last progress reported by heartbeat.';
comment on column job.max_attempts is
  'Maximum number of attempts, including the first. Null uses the queue''s setting.';
comment on column job.visibility_timeout is 'Length of a lease. Null uses the queue''s setting.';
comment on column job.retry_backoff is
  'fixed, linear or exponential. Null uses the queue''s setting.';
comment on column job.retry_factor is
  'Base of exponential backoff. Null uses the queue''s setting.';
comment on column job.retry_delay is
  'Delay before the first retry. Null uses the queue''s setting.';
comment on column job.retry_max_delay is
  'Maximum retry delay, before jitter. Null uses the queue''s setting.';
comment on column job.retry_jitter is
  'Range of the uniform random factor applied to a retry delay. Null uses the queue''s setting.';
comment on column job.headers is 'JSON object of metadata from the producer, or null.';
comment on column job.payload is 'JSON payload from the producer.';
