-- run_limit: the max_run_time of jobs (token 0), and the deadlines of their attempts.
--
-- A claim only inserts rows, so it never waits. Ending a job does not touch them, so that acks do
-- no extra work: _sweep_run_limits deletes them later.
--
-- Claims look for a limit only if _has_side_rows or _lane_has_side_rows is true.
create table run_limit (
  job_id bigint not null,
  token bigint not null,
  max_run_time interval not null,
  deadline timestamptz,
  sweep_at timestamptz not null,
  primary key (job_id, token)
);

create index run_limit_sweep on run_limit (sweep_at);

comment on table run_limit is 'Run-time limits, including those of jobs that have just ended.';
comment on column run_limit.job_id is 'Id of the job.';
comment on column run_limit.token is 'Token of the attempt, or 0 for the job''s own option.';
comment on column run_limit.max_run_time is 'Longest duration of an attempt.';
comment on column run_limit.deadline is 'Latest end of the attempt''s lease; null if token is 0.';
comment on column run_limit.sweep_at is 'When _sweep_run_limits next checks the row.';
