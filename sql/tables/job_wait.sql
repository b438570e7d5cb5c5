-- job_wait: what job_step does not store about a wait. A plain wait for one signal has no row.
--
-- These are not columns of job_step, because adding one would wait for every open transaction that
-- has read that table. While the job is stored, only the holder of its row lock writes its rows.
create table job_wait (
  job_id bigint not null,
  depth integer not null default 0,
  name text collate "C" not null,
  signals text[] collate "C",
  sleep boolean not null default false,
  abandoned boolean not null default false,
  primary key (job_id, depth, name)
);

comment on table job_wait is 'Further properties of the waits in job_step.';
comment on column job_wait.job_id is 'Id of the job.';
comment on column job_wait.depth is 'As in job_step.';
comment on column job_wait.name is 'Name of the wait.';
comment on column job_wait.signals is
  'The signals that can end the wait, or null if that is only job_step.signal.';
comment on column job_wait.sleep is 'Whether the wait is a sleep.';
comment on column job_wait.abandoned is
  'Whether the job was acked with the wait open, and has not returned to it.';
