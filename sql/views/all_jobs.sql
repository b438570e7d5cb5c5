-- all_jobs: live, dead and done jobs. Columns that do not apply to a job are null.
create or replace view all_jobs as
select
  job_id,
  queue,
  state,
  priority,
  run_at,
  enqueued_at,
  expires_at,
  attempt,
  max_attempts,
  token,
  worker,
  lease_until,
  last_error,
  visibility_timeout,
  retry_backoff,
  retry_factor,
  retry_delay,
  retry_max_delay,
  retry_jitter,
  dedup_key,
  group_key,
  parent_id,
  waits_for,
  redrives,
  headers,
  payload,
  progress,
  null::jsonb as result,
  null::text as reason,
  null::timestamptz as ended_at
from jobs
union all
select
  job_id,
  queue,
  'dead' as state,
  priority,
  run_at,
  enqueued_at,
  expires_at,
  attempt,
  max_attempts,
  token,
  worker,
  null as lease_until,
  error as last_error,
  visibility_timeout,
  retry_backoff,
  retry_factor,
  retry_delay,
  retry_max_delay,
  retry_jitter,
  dedup_key,
  group_key,
  parent_id,
  null as waits_for,
  redrives,
  headers,
  payload,
  progress,
  null as result,
  reason,
  dead_at as ended_at
from dead_jobs
union all
select
  job_id,
  queue,
  case outcome when 'acked' then 'done' else outcome end as state,
  priority,
  run_at,
  enqueued_at,
  expires_at,
  attempt,
  max_attempts,
  token,
  worker,
  null as lease_until,
  last_error,
  null as visibility_timeout,
  null as retry_backoff,
  null as retry_factor,
  null as retry_delay,
  null as retry_max_delay,
  null as retry_jitter,
  dedup_key,
  group_key,
  parent_id,
  null as waits_for,
  redrives,
  headers,
  payload,
  progress,
  result,
  null as reason,
  done_at as ended_at
from done_jobs;

comment on view all_jobs is
  'Live, dead and done jobs. Columns that do not apply to a job are null, as are the '
  'visibility_timeout and the retry_ columns of a done job.';
comment on column all_jobs.job_id is 'Job id.';
comment on column all_jobs.queue is 'Queue name.';
comment on column all_jobs.state is
  'One of ready, scheduled, waiting, suspended, running, dead, done or cancelled.';
comment on column all_jobs.priority is 'Priority; higher runs first.';
comment on column all_jobs.run_at is 'When the next attempt is due, or the last one was.';
comment on column all_jobs.enqueued_at is 'When the job was enqueued.';
comment on column all_jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column all_jobs.attempt is 'Number of attempts used.';
comment on column all_jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column all_jobs.token is 'Fencing token of the latest claim.';
comment on column all_jobs.worker is 'Worker name of the latest claim.';
comment on column all_jobs.lease_until is 'When the lease expires; null if not claimed.';
comment on column all_jobs.last_error is 'Error of the last failed attempt.';
comment on column all_jobs.visibility_timeout is 'Lease duration.';
comment on column all_jobs.retry_backoff is
  'Backoff type: fixed, linear or exponential.';
comment on column all_jobs.retry_factor is 'Growth factor of exponential backoff.';
comment on column all_jobs.retry_delay is 'Delay before the first retry.';
comment on column all_jobs.retry_max_delay is 'Maximum retry delay before jitter.';
comment on column all_jobs.retry_jitter is
  'Range of the random factor applied to retry delays.';
comment on column all_jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column all_jobs.group_key is 'Group key; null if none.';
comment on column all_jobs.parent_id is 'Id of the parent job; null if none.';
comment on column all_jobs.waits_for is 'Child or dependency the job is waiting for; null if none.';
comment on column all_jobs.redrives is 'Number of times the job was redriven.';
comment on column all_jobs.headers is 'Headers set by the producer.';
comment on column all_jobs.payload is 'Payload set by the producer.';
comment on column all_jobs.progress is 'Latest progress reported with heartbeat.';
comment on column all_jobs.result is 'Result passed to ack.';
comment on column all_jobs.reason is
  'Why the job is dead: failed, max attempts exceeded, max crashes reached, expired, parent died '
  'or queue dropped.';
comment on column all_jobs.ended_at is 'When the job was acked, was cancelled or died.';
