-- crash_count: how many times in a row a job has crashed, for max_crashes and crashing_jobs.
--
-- A crash is the death of the job's child process, or a lease that expires before max_run_time and
-- is not in stopping_lease.
--
-- A row applies until the job's next lease ends, so settling a job need not touch this table. Only
-- a row that applies is updated, so no call waits for a sweep that deletes an outdated one.
create table crash_count (
  job_id bigint not null,
  token bigint not null,
  crashed_at timestamptz not null,
  attempt integer not null,
  crashes integer not null,
  primary key (job_id, token)
);

create index crash_count_highest on crash_count (crashes);

comment on table crash_count is 'The number of attempts of a job that crashed in a row.';
comment on column crash_count.job_id is 'Id of the job, which may have ended since.';
comment on column crash_count.token is
  'The job''s token before the lease to which the row applies.';
comment on column crash_count.crashed_at is 'When the crash was recorded.';
comment on column crash_count.attempt is 'The attempt that crashed.';
comment on column crash_count.crashes is 'Number of crashes in a row, including this one.';
