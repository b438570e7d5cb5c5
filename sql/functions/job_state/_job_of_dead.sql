-- _job_of_dead: converts a row of dead_job to a row of job.
--
-- Notes:  A redrive calls this for each job, so it is one expression, which the planner inlines.
--         The values are in the order of the columns of job.
create or replace function _job_of_dead(d dead_job)
returns job
language sql
immutable
return row(
  d.id, _lane_id(d.queue_id, d.priority), d.run_at, d.enqueued_at, d.settings,
  null, null, -- turn, awaited
  d.token,
  null, -- lease_until
  d.attempt, d.worker, d.error, d.expires_at, d.expires_in, d.keep_done,
  null, -- resume_at
  d.redrives, d.dedup_key, d.group_key, d.linked,
  null, null, -- waits_for, children
  d.parent_id, d.tree_id, d.on_dead, d.progress, d.max_attempts, d.visibility_timeout,
  d.retry_backoff, d.retry_factor, d.retry_delay, d.retry_max_delay, d.retry_jitter, d.headers,
  d.payload
)::job;
