-- dead_jobs: dead jobs, retained for their queue's keep_dead.
create or replace view dead_jobs as
select
  d.id as job_id,
  q.name as queue,
  d.reason,
  d.error,
  d.dead_at,
  d.priority,
  d.run_at,
  d.enqueued_at,
  d.expires_at,
  d.attempt,
  coalesce(d.max_attempts, q.max_attempts) as max_attempts,
  d.token,
  d.worker,
  coalesce(d.visibility_timeout, q.visibility_timeout) as visibility_timeout,
  coalesce(d.retry_backoff, q.retry_backoff) as retry_backoff,
  coalesce(d.retry_factor, q.retry_factor) as retry_factor,
  coalesce(d.retry_delay, q.retry_delay) as retry_delay,
  coalesce(d.retry_max_delay, q.retry_max_delay) as retry_max_delay,
  coalesce(d.retry_jitter, q.retry_jitter) as retry_jitter,
  d.dedup_key,
  d.group_key,
  d.parent_id,
  coalesce(d.redrives, 0) as redrives,
  d.progress,
  d.headers,
  d.payload
from dead_job d
join queue q on q.version = d.settings;

comment on view dead_jobs is 'Dead jobs, retained for their queue''s keep_dead.';
comment on column dead_jobs.job_id is 'Job id.';
comment on column dead_jobs.queue is 'Queue name.';
comment on column dead_jobs.reason is
  'Why the job is dead: failed, max attempts exceeded, max crashes reached, expired, parent died '
  'or queue dropped.';
comment on column dead_jobs.error is 'Error of the last attempt.';
comment on column dead_jobs.dead_at is 'When the job died.';
comment on column dead_jobs.priority is 'Priority; higher runs first.';
comment on column dead_jobs.run_at is 'When the last attempt was due.';
comment on column dead_jobs.enqueued_at is 'When the job was enqueued.';
comment on column dead_jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column dead_jobs.attempt is 'Number of attempts used.';
comment on column dead_jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column dead_jobs.token is 'Fencing token of the latest claim.';
comment on column dead_jobs.worker is 'Worker name of the latest claim.';
comment on column dead_jobs.visibility_timeout is 'Lease duration.';
comment on column dead_jobs.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column dead_jobs.retry_factor is 'Growth factor of exponential backoff.';
comment on column dead_jobs.retry_delay is 'Delay before the first retry.';
comment on column dead_jobs.retry_max_delay is 'Maximum retry delay before jitter.';
comment on column dead_jobs.retry_jitter is 'Range of the random factor applied to retry delays.';
comment on column dead_jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column dead_jobs.group_key is 'Group key; null if none.';
comment on column dead_jobs.parent_id is 'Id of the parent job; null if none.';
comment on column dead_jobs.redrives is 'Number of times the job was redriven.';
comment on column dead_jobs.progress is 'Latest progress reported with heartbeat.';
comment on column dead_jobs.headers is 'Headers set by the producer.';
comment on column dead_jobs.payload is 'Payload set by the producer.';
