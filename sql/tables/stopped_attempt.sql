-- stopped_attempt: the entries of job_error whose leases expired in a stop or an outage.
--
-- A stop adds an entry only beyond _max_refunded_stops.
-- _slowly_failing_jobs disregards them. Ending a job does not delete its rows:
-- _sweep_stopped_attempts does that later.
create table stopped_attempt (
  job_id bigint not null,
  number bigint not null,
  primary key (job_id, number)
);

comment on table stopped_attempt is 'Attempts whose leases expired in a stop or an outage.';
comment on column stopped_attempt.job_id is 'Id of the job, which may have ended since.';
comment on column stopped_attempt.number is
  'Position in the error history. The entry may have been removed since.';
