-- done_jobs: acked and cancelled jobs that had keep_done.
create or replace view done_jobs as
select
  d.id as job_id,
  q.name as queue,
  d.outcome,
  d.result,
  d.done_at,
  d.keep_until,
  d.priority,
  d.run_at,
  d.enqueued_at,
  d.expires_at,
  d.attempt,
  coalesce(d.max_attempts, q.max_attempts) as max_attempts,
  d.token,
  d.worker,
  d.last_error,
  d.dedup_key,
  d.group_key,
  d.parent_id,
  coalesce(d.redrives, 0) as redrives,
  d.progress,
  d.headers,
  d.payload
from done_job d
join queue q on q.version = d.settings
where d.keep_until > (select _now());

comment on view done_jobs is 'Acked and cancelled jobs that had keep_done.';
comment on column done_jobs.job_id is 'Job id.';
comment on column done_jobs.queue is 'Queue name.';
comment on column done_jobs.outcome is 'How the job ended: acked or cancelled.';
comment on column done_jobs.result is 'Result passed to ack.';
comment on column done_jobs.done_at is 'When the job was acked or cancelled.';
comment on column done_jobs.keep_until is 'When the job disappears from this view.';
comment on column done_jobs.priority is 'Priority; higher runs first.';
comment on column done_jobs.run_at is 'When the last attempt was due.';
comment on column done_jobs.enqueued_at is 'When the job was enqueued.';
comment on column done_jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column done_jobs.attempt is 'Number of attempts used.';
comment on column done_jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column done_jobs.token is 'Fencing token of the latest claim.';
comment on column done_jobs.worker is 'Worker name of the latest claim.';
comment on column done_jobs.last_error is 'Error of the last failed attempt.';
comment on column done_jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column done_jobs.group_key is 'Group key; null if none.';
comment on column done_jobs.parent_id is 'Id of the parent job; null if none.';
comment on column done_jobs.redrives is 'Number of times the job was redriven.';
comment on column done_jobs.progress is 'Latest progress reported with heartbeat.';
comment on column done_jobs.headers is 'Headers set by the producer.';
comment on column done_jobs.payload is 'Payload set by the producer.';
