-- retry_state: the retries that a consumer counts itself, and what it needs to continue the job.
--
-- Such a consumer releases the job, so the retries use no attempt. Neither claims nor acks read
-- this table: _sweep_side_rows deletes the row of a job after the job.
create table retry_state (
  job_id bigint primary key,
  sweep_at timestamptz not null,
  retries integer not null,
  failures integer not null,
  state jsonb
);

create index retry_state_sweep on retry_state (sweep_at);

comment on table retry_state is
  'Retries that use no attempt, including those of recently deleted jobs.';
comment on column retry_state.job_id is 'Id of the job.';
comment on column retry_state.sweep_at is 'When _sweep_side_rows next looks for the job.';
comment on column retry_state.retries is 'Number of retries, as the consumer counts them.';
comment on column retry_state.failures is
  'Number of the latest retries that had an error. A retry without one resets it to 0.';
comment on column retry_state.state is 'JSON value that the consumer has left for the next run.';
