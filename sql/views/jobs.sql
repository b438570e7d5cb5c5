-- jobs: live jobs, with the queue's settings filled in for omitted options.
--
-- The encodings are written out because a reader would need EXECUTE on the helper functions. turn 1
-- holds a group slot; turns above 2 are parked for a group or a dependency. The low 16 bits of
-- lane_id are the priority plus 32768.
create or replace view jobs as
select
  j.id as job_id,
  q.name as queue,
  case
    when j.lease_until > c.clock then 'running'
    when j.turn > 2 then 'waiting'
    when j.run_at = 'infinity' then 'suspended'
    when j.run_at > c.clock then 'scheduled'
    else 'ready'
  end as state,
  ((j.lane_id & 65535) - 32768)::integer as priority,
  case when j.turn = 1 and j.lease_until is null then j.run_at
    else coalesce(j.resume_at, j.run_at) end as run_at,
  j.enqueued_at,
  j.expires_at,
  j.attempt,
  coalesce(j.max_attempts, q.max_attempts) as max_attempts,
  j.token,
  j.worker,
  j.lease_until,
  j.last_error,
  coalesce(j.visibility_timeout, q.visibility_timeout) as visibility_timeout,
  coalesce(j.retry_backoff, q.retry_backoff) as retry_backoff,
  coalesce(j.retry_factor, q.retry_factor) as retry_factor,
  coalesce(j.retry_delay, q.retry_delay) as retry_delay,
  coalesce(j.retry_max_delay, q.retry_max_delay) as retry_max_delay,
  coalesce(j.retry_jitter, q.retry_jitter) as retry_jitter,
  coalesce(j.keep_done, '0') as keep_done,
  j.dedup_key,
  j.group_key,
  j.parent_id,
  j.waits_for,
  coalesce(j.redrives, 0) as redrives,
  j.progress,
  j.headers,
  j.payload
from job j
join queue q on q.version = j.settings
cross join (select _now() as clock offset 0) c;

comment on view jobs is 'Live jobs, with the queue''s settings filled in for omitted options.';
comment on column jobs.job_id is 'Job id.';
comment on column jobs.queue is 'Queue name.';
comment on column jobs.state is
  'One of ready, scheduled (run_at is in the future), waiting (for a group slot or another job), '
  'suspended or running. A job with an expired lease is shown as ready; the next sweep requeues '
  'it.';
comment on column jobs.priority is 'Priority; higher runs first.';
comment on column jobs.run_at is 'Earliest time at which the job can run.';
comment on column jobs.enqueued_at is 'When the job was enqueued.';
comment on column jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column jobs.attempt is 'Number of attempts started, excluding released ones.';
comment on column jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column jobs.token is 'Fencing token of the latest claim.';
comment on column jobs.worker is 'Worker name of the current claim; null if not claimed.';
comment on column jobs.lease_until is 'When the lease expires; null if not claimed.';
comment on column jobs.last_error is 'Error of the last failed attempt.';
comment on column jobs.visibility_timeout is 'Lease duration.';
comment on column jobs.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column jobs.retry_factor is 'Growth factor of exponential backoff.';
comment on column jobs.retry_delay is 'Delay before the first retry.';
comment on column jobs.retry_max_delay is
  'Maximum retry delay before jitter. It does not shorten a given retry_delay.';
comment on column jobs.retry_jitter is 'Range of the random factor applied to retry delays.';
comment on column jobs.keep_done is 'Retention period after a job is done; 0 keeps no history.';
comment on column jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column jobs.group_key is 'Group key; null if none.';
comment on column jobs.parent_id is 'Id of the parent job; null if none.';
comment on column jobs.waits_for is 'Child or dependency the job is waiting for; null if none.';
comment on column jobs.redrives is 'Number of times the job was redriven.';
comment on column jobs.progress is 'Latest progress reported with heartbeat.';
comment on column jobs.headers is 'Headers set by the producer.';
comment on column jobs.payload is 'Payload set by the producer.';
