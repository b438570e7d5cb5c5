-- schedules: schedules with their next and latest ticks.
create or replace view schedules as
select
  s.name,
  s.queue,
  s.cron,
  s.every,
  s.timezone,
  s.payload,
  s.headers,
  s.priority,
  s.misfire,
  s.misfire_window,
  s.overlap,
  s.max_attempts,
  s.visibility_timeout,
  s.expires_in,
  s.retry_backoff,
  s.retry_factor,
  s.retry_delay,
  s.retry_max_delay,
  s.retry_jitter,
  s.group_key,
  s.dedup_key,
  s.paused,
  case when not exists (
    select from declared_schedule d
    where d.schedule = s.name and d.changed_at = s.changed_at and d.dormant_since is not null)
  then nullif(s.tick_at, 'infinity') end as next_run_at,
  s.last_run_at,
  s.last_job_id,
  s.last_skip_at,
  s.last_error,
  s.changed_at
from schedule s;

comment on view schedules is 'Schedules with their next and latest ticks.';
comment on column schedules.name is 'Schedule name.';
comment on column schedules.queue is 'Queue name.';
comment on column schedules.cron is 'Cron expression; null if every is set.';
comment on column schedules.every is 'Interval between ticks, counted from 1970-01-01 UTC.';
comment on column schedules.timezone is 'Time zone of cron; null if every is set.';
comment on column schedules.payload is 'Payload of each job.';
comment on column schedules.headers is 'Headers of each job; schedule and tick are added.';
comment on column schedules.priority is 'Priority; higher runs first.';
comment on column schedules.misfire is 'Which missed ticks run: skip, one or all.';
comment on column schedules.misfire_window is
  'Ticks overdue by more than this are dropped; null for no limit.';
comment on column schedules.overlap is
  'Whether a tick enqueues a job while the previous job is unfinished: allow or skip.';
comment on column schedules.max_attempts is
  'Maximum number of attempts. Here and in the next seven columns, null means the queue''s '
  'setting.';
comment on column schedules.visibility_timeout is 'Lease duration.';
comment on column schedules.expires_in is
  'Time after its run time at which an unfinished job expires.';
comment on column schedules.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column schedules.retry_factor is 'Growth factor of exponential backoff.';
comment on column schedules.retry_delay is 'Delay before the first retry.';
comment on column schedules.retry_max_delay is 'Maximum retry delay before jitter.';
comment on column schedules.retry_jitter is 'Range of the random factor applied to retry delays.';
comment on column schedules.group_key is 'Group key; null if none.';
comment on column schedules.dedup_key is 'Dedup key; ticks are skipped while a job holds it.';
comment on column schedules.paused is 'Whether the schedule is paused.';
comment on column schedules.next_run_at is 'Next tick; null while paused or dormant.';
comment on column schedules.last_run_at is 'Latest tick that enqueued a job.';
comment on column schedules.last_job_id is 'Job enqueued at last_run_at.';
comment on column schedules.last_skip_at is
  'Latest tick skipped because of overlap, the dedup key or the queue''s policy.';
comment on column schedules.last_error is
  'Error of the pending tick, which is retried every minute; null if none.';
comment on column schedules.changed_at is 'When the schedule was created or last changed.';
