-- schedule: recurring jobs, one row per schedule.
--
-- The transaction that enqueues a tick's job also advances tick_at, under the row lock. A tick
-- therefore fires once, despite concurrent callers or clock changes.
--
-- The queue is referenced by name, so a schedule survives dropping and recreating it.
create table schedule (
  name text collate "C" primary key,
  queue text collate "C" not null,
  cron text,
  times bigint[],
  every interval,
  timezone text,
  misfire text not null check (misfire in ('skip', 'one', 'all')),
  misfire_window interval,
  overlap text not null check (overlap in ('allow', 'skip')),
  priority integer not null,
  max_attempts integer,
  visibility_timeout interval,
  expires_in interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange,
  group_key text collate "C",
  dedup_key text collate "C",
  headers jsonb,
  payload jsonb not null,
  changed_at timestamptz not null,
  paused boolean not null,
  tick_at timestamptz not null,
  due_at timestamptz not null,
  last_run_at timestamptz,
  last_job_id bigint,
  last_skip_at timestamptz,
  last_error text,
  check (num_nonnulls(cron, every) = 1)
);

create index schedule_due on schedule (queue, due_at);

create function _schedule_edited()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return _apply_schedule_edit(old, new);
end
$$;

-- Completes an UPDATE of the view schedules, which cannot set tick_at. An INSTEAD OF trigger on the
-- view would not evaluate the statement again after waiting for a row, and so would lose concurrent
-- changes. A logical subscriber receives complete rows, so the trigger is not enabled there.
create trigger schedule_edited
before update of name, cron, every, timezone, misfire, misfire_window, priority, max_attempts,
  visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay,
  retry_jitter, group_key, dedup_key, headers, payload, paused
on schedule
for each row when (new.tick_at = old.tick_at)
execute function _schedule_edited();

comment on function _schedule_edited is 'Completes an UPDATE of the view schedules. Private.';
comment on table schedule is
  'Schedules. Written by schedule, unschedule, pause_schedule, resume_schedule and '
  '_fire_due_schedules.';
comment on column schedule.name is '1 to 200 bytes.';
comment on column schedule.queue is 'Name of the queue.';
comment on column schedule.cron is 'Cron expression, or null if every is set.';
comment on column schedule.times is 'The cron expression as parsed by _parse_cron.';
comment on column schedule.every is 'Interval counted from 1970-01-01 UTC, or null if cron is set.';
comment on column schedule.timezone is 'Time zone of cron, or null if every is set.';
comment on column schedule.misfire is 'Which missed ticks fire: skip, one or all.';
comment on column schedule.misfire_window is
  'Ticks overdue by more than this are dropped. Null means no limit.';
comment on column schedule.overlap is
  'Whether a tick fires while the previous job is live: allow or skip.';
comment on column schedule.priority is 'Job priority; higher runs first.';
comment on column schedule.max_attempts is
  'Maximum number of attempts, including the first. Null uses the queue''s setting.';
comment on column schedule.visibility_timeout is
  'Length of a lease. Null uses the queue''s setting.';
comment on column schedule.expires_in is
  'Time from a job''s run time to its expiry. Null uses the queue''s setting.';
comment on column schedule.retry_backoff is
  'fixed, linear or exponential. Null uses the queue''s setting.';
comment on column schedule.retry_factor is
  'Base of exponential backoff. Null uses the queue''s setting.';
comment on column schedule.retry_delay is
  'Delay before the first retry. Null uses the queue''s setting.';
comment on column schedule.retry_max_delay is
  'Maximum retry delay, before jitter. Null uses the queue''s setting.';
comment on column schedule.retry_jitter is
  'Range of the uniform random factor applied to a retry delay. Null uses the queue''s setting.';
comment on column schedule.group_key is 'Group of the job, or null.';
comment on column schedule.dedup_key is
  'A tick is skipped while a live job of the queue has this key.';
comment on column schedule.headers is 'Headers of each job, to which schedule and tick are added.';
comment on column schedule.payload is 'Payload of each job.';
comment on column schedule.changed_at is 'Database time of creation or of the last change.';
comment on column schedule.paused is 'Whether the schedule is paused; tick_at is then infinity.';
comment on column schedule.tick_at is 'The first unprocessed tick.';
comment on column schedule.due_at is
  'When to process tick_at. It is later if the tick failed or is held, and infinity if dormant.';
comment on column schedule.last_run_at is 'The last tick that enqueued a job.';
comment on column schedule.last_job_id is 'The job enqueued for last_run_at.';
comment on column schedule.last_skip_at is
  'The last tick skipped because of overlap, dedup_key or the queue''s policy.';
comment on column schedule.last_error is 'Error of the last tick, or null after a success.';
