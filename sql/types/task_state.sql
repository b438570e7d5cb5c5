-- task_state: a row of task_stats.
create type task_state as (
  queue text,
  task text,
  queued bigint,
  running bigint,
  retrying bigint,
  dead bigint,
  exact boolean,
  completed bigint,
  failed bigint,
  avg_run interval,
  max_run interval
);

comment on type task_state is 'The job counts and the recent activity of a task.';
comment on column task_state.queue is 'Name of the queue.';
comment on column task_state.task is 'Name of the task, or null for the queue''s other jobs.';
comment on column task_state.queued is 'Live jobs that are not running.';
comment on column task_state.running is 'Running jobs.';
comment on column task_state.retrying is 'Queued jobs whose last attempt failed.';
comment on column task_state.dead is 'Dead jobs.';
comment on column task_state.exact is 'False if the counts of stored jobs are lower bounds.';
comment on column task_state.completed is 'Jobs that workers acked in the period.';
comment on column task_state.failed is 'Attempts that failed in the period.';
comment on column task_state.avg_run is 'Mean duration of a handler call, or null.';
comment on column task_state.max_run is 'Longest handler call, or null.';
