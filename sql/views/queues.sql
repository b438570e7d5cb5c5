-- queues: queues and their current settings.
create or replace view queues as
select
  q.name as queue,
  q.max_attempts,
  q.visibility_timeout,
  q.retry_backoff,
  q.retry_factor,
  q.retry_delay,
  q.retry_max_delay,
  q.retry_jitter,
  q.expires_in,
  coalesce(q.keep_done, '0') as keep_done,
  q.keep_dead,
  d.name as dead_letter_queue,
  q.policy,
  q.max_running,
  q.rate_limit,
  q.rate_interval,
  q.group_limit,
  q.dead_group,
  q.notify,
  q.max_payload,
  q.paused,
  q.created_at
from queue q
left join queue d on d.id = q.dead_letter_queue_id and d.current
where q.current;

comment on view queues is 'Queues and their current settings.';
comment on column queues.queue is 'Queue name.';
comment on column queues.max_attempts is 'Maximum number of attempts, including the first.';
comment on column queues.visibility_timeout is 'Lease duration.';
comment on column queues.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column queues.retry_factor is 'Growth factor of exponential backoff.';
comment on column queues.retry_delay is 'Delay before the first retry.';
comment on column queues.retry_max_delay is
  'Maximum retry delay before jitter. It does not shorten a given retry_delay.';
comment on column queues.retry_jitter is 'Range of the uniform random factor on retry delays.';
comment on column queues.expires_in is
  'Time after its run time at which an unfinished job expires; null for no expiry.';
comment on column queues.keep_done is 'Retention period after a job is done; 0 keeps no history.';
comment on column queues.keep_dead is 'Retention period of dead jobs.';
comment on column queues.dead_letter_queue is
  'Queue that receives the dead jobs; if null, they go to dead_jobs.';
comment on column queues.policy is
  'Limit per dedup key: standard (one live job), short (one job not yet claimed), singleton (one '
  'running job), stately (one of each) or exclusive (one live job). Except under standard, jobs '
  'without a key share one key.';
comment on column queues.max_running is 'Maximum number of running jobs; null for no limit.';
comment on column queues.rate_limit is
  'Maximum number of attempts started in any rate_interval; null for no limit.';
comment on column queues.rate_interval is 'Length of the sliding window of rate_limit.';
comment on column queues.group_limit is 'Maximum number of running jobs per group.';
comment on column queues.dead_group is
  'Effect of a dead job on its group: skip runs the next job, block stops the group.';
comment on column queues.notify is 'Whether idle consumers are notified of new jobs.';
comment on column queues.max_payload is 'Maximum payload size in bytes of JSON text.';
comment on column queues.paused is 'Whether the queue is paused.';
comment on column queues.created_at is 'When these settings took effect.';
