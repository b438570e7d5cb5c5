-- failure_hook: the option on_failure of jobs that have it.
--
-- Ending a job does not touch its row, so that acks do no extra work: _sweep_side_rows deletes
-- it later. The job has the flag of _has_side_rows.
create table failure_hook (
  job_id bigint primary key,
  on_failure jsonb not null,
  sweep_at timestamptz not null
);

create index failure_hook_sweep on failure_hook (sweep_at);

comment on table failure_hook is 'The option on_failure, also of jobs that have just ended.';
comment on column failure_hook.job_id is 'Id of the job.';
comment on column failure_hook.on_failure is 'The queue and the settings of the follow-up job.';
comment on column failure_hook.sweep_at is 'When _sweep_side_rows next checks the row.';
