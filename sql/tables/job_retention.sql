-- job_retention: the keep_dead of jobs that have their own.
--
-- Ending a job does not touch its row, so that acks do no extra work: _sweep_side_rows deletes
-- it later. The job has the flag of _has_side_rows.
create table job_retention (
  job_id bigint primary key,
  keep_dead interval not null,
  sweep_at timestamptz not null
);

create index job_retention_sweep on job_retention (sweep_at);

comment on table job_retention is 'The option keep_dead, also of jobs that have just ended.';
comment on column job_retention.job_id is 'Id of the job.';
comment on column job_retention.keep_dead is
  'How long the job is kept once it is dead. The longest duration means forever.';
comment on column job_retention.sweep_at is 'When _sweep_side_rows next checks the row.';
