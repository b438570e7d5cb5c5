-- job: every live job, from enqueue until ack or death.
--
-- A claim changes token, lease_until, attempt and worker only. None of them may appear in an index
-- or in an index predicate: then a claim is a HOT update, which wrote 2 WAL records and 177 bytes a
-- job here, against 4 and 396 with a partial index on unclaimed jobs. HOT needs room for a second
-- version on the page, hence the fillfactor. The four stand together because PostgreSQL leaves the
-- unchanged start and end of a row out of the WAL.
--
-- job_claim is for statements that name a lane and say so: `lane_id > 0` is true of every row, but
-- only what repeats it can use the index. It has the id too, so otherwise `id = any (ids)` read it
-- from end to end whenever that was planned while the table was almost empty: under a held snapshot
-- 3,000 jobs a second then fell to 1,500.
--
-- A job that may have to wait, for its turn in a group or for other jobs, says so in `turn`: claims
-- look at it closely (_claim_grouped). Null, as in most: any claim may take it.
--
-- A claim from a group changes `turn`, which is in an index, and so is no HOT update: who has the
-- group's places is then found at once. When it had to be read off lease_until, in the group's
-- whole line, claims fell from 2,000 a second to 14 behind a group of 100,000 jobs.
--
-- There is no foreign key to queue: its check would lock the queue's row for each enqueue.
-- Nor is there a check on a column: each statement that writes here would parse it anew, 3 % of a
-- claim and an ack.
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
  'Live jobs. Inserted by enqueue, redrive and as dead letters; claimed by claim; settled by ack, '
  'retry, release, dead_letter; removed by sweep, cancel, purge_queue and drop_queue too.';
comment on column job.id is 'Never used twice; order within one instant of one lane.';
comment on column job.lane_id is 'queue_id * 65536 + priority + 32768, see table lane.';
comment on column job.run_at is 'Not before this instant; also the order within a lane.';
comment on column job.enqueued_at is 'Database clock at enqueue.';
comment on column job.settings is 'queue.version that this job was enqueued under.';
comment on column job.turn is
  'Null: nothing holds it back. 0: has not waited. 1: has a place in its group, which it keeps '
  'when it is given back. 2: has waited. 3: waits for a place. 4: waits for another job, see '
  'waits_for. While it waits, run_at is infinity.';
comment on column job.awaited is
  'Whether others may wait for its end: whoever removes it lets them be looked at (_release_keys_and_slots).';
comment on column job.token is
  'Raised by each claim, never lowered: the fence of the lease. Above timeline * 2^32.';
comment on column job.lease_until is 'End of the current lease; null: not claimed.';
comment on column job.attempt is 'Runs begun and not given back; 1 in the first run.';
comment on column job.worker is 'Label of the current claimant.';
comment on column job.last_error is 'Error of the last failed run, at most 8192 characters.';
comment on column job.expires_at is 'Dead if not finished by then; null: never.';
comment on column job.expires_in is 'As set for this job: expires_at is counted with it anew.';
comment on column job.keep_done is
  'How long it is kept when it is finished, as the queue said at enqueue; null: not at all.';
comment on column job.resume_at is
  'The run_at that it had before it was suspended, or has to wait; run_at is infinity meanwhile. '
  'In a group: its place in the line, if run_at has changed since.';
comment on column job.redrives is 'How often it came back from the dead; null: never.';
comment on column job.dedup_key is 'What its producer named it, see table dedup; null: none.';
comment on column job.group_key is 'Jobs of a queue with the same one run in turn; null: none.';
comment on column job.linked is
  'Whether table link names it, but for its parent as one of its children.';
comment on column job.waits_for is
  'The job that it waits for now, which may be one of several; null: none.';
comment on column job.children is
  'How many children it had when it was found that it need wait for no job; null: not judged yet.';
comment on column job.parent_id is 'The job that it is a child of; null: none.';
comment on column job.tree_id is 'The root of its tree; null: it has no parent.';
comment on column job.on_dead is
  'What becomes of it if one that it waits for is lost: run, cancel or hold; null: run for a '
  'child, cancel for one that it depends on.';
comment on column job.progress is 'What the handler last said with heartbeat.';
comment on column job.max_attempts is
  'Set for this job; null: as that version of the queue says. So the six below.';
comment on column job.visibility_timeout is 'Length of a lease.';
comment on column job.retry_backoff is 'fixed, linear or exponential.';
comment on column job.retry_factor is 'Base of the exponential curve.';
comment on column job.retry_delay is 'Delay before the second run.';
comment on column job.retry_max_delay is 'Cap of the curve, before jitter.';
comment on column job.retry_jitter is
  'The delay is multiplied with a number drawn uniformly from here.';
comment on column job.headers is 'A JSON object of the producer''s, for tracing and the like.';
comment on column job.payload is 'The work, as the producer gave it.';
