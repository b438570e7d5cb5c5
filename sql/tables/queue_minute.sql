-- queue_minute: the time series of each queue, for the minutes in which it was not idle.
--
-- A writer that finds the row of a minute locked adds another row, so writers never wait. Readers
-- combine the rows. A row with queue_id 0 records that all queues were sampled in that minute.
-- A negative queue_id records that the queues up to the id -queue_id were.
create table queue_minute (
  minute timestamptz not null,
  queue_id bigint not null,
  xact bigint not null default pg_current_xact_id()::text::bigint,
  completed bigint not null default 0,
  retried bigint not null default 0,
  dead bigint not null default 0,
  waits bigint not null default 0,
  wait_seconds double precision not null default 0,
  max_wait_seconds double precision,
  runs bigint not null default 0,
  run_seconds double precision not null default 0,
  max_run_seconds double precision,
  backlog bigint,
  oldest_ready interval,
  completed_at timestamptz,
  retried_since bigint not null default 0,
  primary key (minute, queue_id, xact)
) with (fillfactor = 80);

comment on table queue_minute is
  'Counts and samples of the last 25 hours. Written by _add_to_series.';
comment on column queue_minute.minute is 'Start of the minute.';
comment on column queue_minute.queue_id is 'Id of the queue, or 0.';
comment on column queue_minute.xact is 'The transaction that inserted the row.';
comment on column queue_minute.completed is 'Acked jobs.';
comment on column queue_minute.retried is 'Attempts that ended in a retry.';
comment on column queue_minute.dead is 'Dead-lettered jobs.';
comment on column queue_minute.waits is 'Number of measured waits.';
comment on column queue_minute.wait_seconds is 'Sum of the waits.';
comment on column queue_minute.max_wait_seconds is 'Longest wait.';
comment on column queue_minute.runs is 'Number of measured handler calls.';
comment on column queue_minute.run_seconds is 'Sum of the run times.';
comment on column queue_minute.max_run_seconds is 'Longest run time.';
comment on column queue_minute.backlog is 'Ready jobs in the sample.';
comment on column queue_minute.oldest_ready is 'Age of the oldest ready job in the sample.';
comment on column queue_minute.completed_at is 'Time of the last report of an acked job, or null.';
comment on column queue_minute.retried_since is 'The part of retried that came after that report.';
