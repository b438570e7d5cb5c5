-- job_step: the steps, waits and signals of jobs.
--
-- A wait is a step that names a signal, so steps and waits share their names. A wait and its signal
-- are updated once, with their outcome. Neither claims nor acks read this table: _sweep_steps
-- deletes the rows of a job after the job.
--
-- A wait for several signals lists them in job_wait. Its `signal` is the first of them until one
-- ends the wait.
create table job_step (
  job_id bigint not null,
  created_at timestamptz not null,
  sweep_at timestamptz,
  deadline timestamptz,
  ended_at timestamptz,
  bytes integer not null,
  depth integer not null default 0,
  is_signal boolean not null,
  name text collate "C" not null,
  signal text collate "C",
  outcome text,
  value jsonb,
  primary key (job_id, depth, is_signal, name)
);

create index job_step_sweep on job_step (sweep_at) where sweep_at is not null;

comment on table job_step is 'Steps, waits and signals, including those of recently deleted jobs.';
comment on column job_step.job_id is 'Id of the job.';
comment on column job_step.created_at is
  'When the step was saved, the wait began or the signal came.';
comment on column job_step.sweep_at is
  'When _sweep_steps next looks for the job. Set on at least one row at each depth.';
comment on column job_step.deadline is 'When the wait times out, or null for never.';
comment on column job_step.ended_at is 'When outcome was set.';
comment on column job_step.bytes is 'Size of value as JSON text.';
comment on column job_step.depth is
  '0 for the job''s own rows. A dead letter has those of its dead job at the next depth.';
comment on column job_step.is_signal is 'Whether the row is a signal instead of a step or wait.';
comment on column job_step.name is 'Name of the step, wait or signal.';
comment on column job_step.signal is 'Name of the signal that ends the wait. Null for other rows.';
comment on column job_step.outcome is
  'signalled or timed out once a wait has ended; delivered once a wait has taken the signal.';
comment on column job_step.value is 'Result of the step or value of the signal. Null for a wait.';
