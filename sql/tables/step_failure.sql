-- step_failure: the failed attempts of steps that have their own max_attempts.
--
-- A step that succeeds later keeps its row. Neither claims nor acks read this table:
-- _sweep_side_rows deletes the rows of a job after the job.
create table step_failure (
  job_id bigint not null,
  token bigint not null default 0,
  failed_at timestamptz not null,
  sweep_at timestamptz not null,
  depth integer not null default 0,
  attempts integer not null,
  max_attempts integer not null,
  is_final boolean not null,
  is_followed boolean not null default false,
  name text collate "C" not null,
  exception text,
  message text,
  data jsonb,
  primary key (job_id, depth, name)
);

create index step_failure_sweep on step_failure (sweep_at);

comment on table step_failure is 'Failures of steps, including those of recently deleted jobs.';
comment on column step_failure.job_id is 'Id of the job.';
comment on column step_failure.token is
  'Token of the run with the last failure, so that a repeated call does not count. 0 in a copy.';
comment on column step_failure.failed_at is 'When the last attempt failed.';
comment on column step_failure.sweep_at is 'When _sweep_side_rows next looks for the job.';
comment on column step_failure.depth is 'As in job_step.';
comment on column step_failure.attempts is 'Number of failed attempts.';
comment on column step_failure.max_attempts is 'The limit that the last attempt gave.';
comment on column step_failure.is_final is 'Whether the step has failed for good.';
comment on column step_failure.is_followed is
  'Whether a step or wait began after the final failure. A redrive then keeps the row.';
comment on column step_failure.name is 'Name of the step.';
comment on column step_failure.exception is 'Name of the class of the last exception.';
comment on column step_failure.message is 'Message of the last exception.';
comment on column step_failure.data is 'JSON value that the step has passed to its handler.';
