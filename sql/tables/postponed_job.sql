-- postponed_job: the jobs whose run_at _hold_group has set to the time at which their group can
-- continue.
--
-- The row distinguishes that time from a delay that a caller chose, which _wake_groups must keep.
-- It applies only while the job still has this run_at, so other changes of the job need not delete
-- it. reschedule does, because its caller may choose the same time.
create table postponed_job (
  queue_id bigint not null,
  group_key text collate "C" not null,
  run_at timestamptz not null,
  job_id bigint not null,
  primary key (queue_id, group_key, run_at, job_id)
);

-- The predicate is always true. It keeps the lookup of one group from using this index.
create index postponed_job_sweep on postponed_job (run_at) where isfinite(run_at);

comment on table postponed_job is 'Jobs that wait for the end of a pause or for a group''s rate.';
comment on column postponed_job.queue_id is 'Id of the queue.';
comment on column postponed_job.group_key is 'Key of the job''s group.';
comment on column postponed_job.run_at is 'The run_at that the job was given.';
comment on column postponed_job.job_id is 'Id of the job.';
