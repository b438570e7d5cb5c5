-- task_minute: what workers have reported for each task, for the minutes in which it ran.
--
-- As in queue_minute, a writer that finds a row locked adds another, and readers combine the rows.
create table task_minute (
  minute timestamptz not null,
  queue_id bigint not null,
  task text collate "C" not null,
  xact bigint not null default pg_current_xact_id()::text::bigint,
  completed bigint not null default 0,
  failed bigint not null default 0,
  runs bigint not null default 0,
  run_seconds double precision not null default 0,
  max_run_seconds double precision,
  primary key (minute, queue_id, task, xact)
) with (fillfactor = 80);

comment on table task_minute is 'Counts of the last hour. Written by _add_to_tasks.';
comment on column task_minute.minute is 'Start of the minute.';
comment on column task_minute.queue_id is 'Id of the queue.';
comment on column task_minute.task is 'Task name, or the empty string for all other jobs.';
comment on column task_minute.xact is 'The transaction that inserted the row.';
comment on column task_minute.completed is 'Acked jobs.';
comment on column task_minute.failed is 'Attempts that ended in a retry or in the job''s death.';
comment on column task_minute.runs is 'Number of measured handler calls.';
comment on column task_minute.run_seconds is 'Sum of the run times.';
comment on column task_minute.max_run_seconds is 'Longest run time.';
