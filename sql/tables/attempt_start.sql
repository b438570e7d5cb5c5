-- attempt_start: when attempts started, for the jobs whose own row does not show it.
--
-- Most attempts have no row, because their start follows from the end of the lease; see
-- _attempt_start. Ending a job does not delete its rows: _sweep_attempt_starts does that later,
-- in a sweep or when another row is inserted.
-- An attempt that was released because of an unknown task also has a row, which doctor reads.
create table attempt_start (
  job_id bigint not null,
  token bigint not null,
  started_at timestamptz,
  sweep_at timestamptz not null,
  unknown_task boolean,
  primary key (job_id, token)
);

create index attempt_start_sweep on attempt_start (sweep_at);

comment on table attempt_start is 'Start times of attempts that do not follow from their leases.';
comment on column attempt_start.job_id is 'Id of the job.';
comment on column attempt_start.token is 'Token of the attempt.';
comment on column attempt_start.started_at is 'Database time at the claim, or null if unknown.';
comment on column attempt_start.sweep_at is 'When _sweep_attempt_starts next checks the row.';
comment on column attempt_start.unknown_task is
  'Whether the worker released the job because it does not know the task.';
