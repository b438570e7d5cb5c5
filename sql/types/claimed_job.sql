-- claimed_job: the row type of claim, claim_group and pop.
create type claimed_job as (
  job_id bigint,
  token bigint,
  queue text,
  payload jsonb,
  headers jsonb,
  attempt integer,
  max_attempts integer,
  priority integer,
  group_key text,
  run_at timestamptz,
  enqueued_at timestamptz,
  lease_until timestamptz,
  observed_at timestamptz,
  last_error text,
  parent_id bigint,
  children bigint
);

comment on type claimed_job is 'A leased job, as returned by claim.';
comment on column claimed_job.job_id is 'Id of the job. With token, it identifies the lease.';
comment on column claimed_job.token is 'Fencing token, increased by each claim of the job.';
comment on column claimed_job.queue is 'Name of the queue.';
comment on column claimed_job.payload is 'JSON payload from the producer.';
comment on column claimed_job.headers is 'JSON object of metadata from the producer, or null.';
comment on column claimed_job.attempt is 'Number of this attempt, starting at 1.';
comment on column claimed_job.max_attempts is 'Maximum number of attempts, including the first.';
comment on column claimed_job.priority is 'Job priority; higher runs first.';
comment on column claimed_job.group_key is 'Group of the job, or null.';
comment on column claimed_job.run_at is 'When the job became due.';
comment on column claimed_job.enqueued_at is 'Database time at enqueue.';
comment on column claimed_job.lease_until is 'End of the lease.';
comment on column claimed_job.observed_at is
  'Database time at the claim. lease_until - observed_at is the length of the lease, independent '
  'of the caller''s clock.';
comment on column claimed_job.last_error is
  'Error of the last failed attempt (at most 8192 characters), or null.';
comment on column claimed_job.parent_id is 'Id of the parent job, or null.';
comment on column claimed_job.children is
  'Number of children, all of which have ended (see child_results), or null if none.';
