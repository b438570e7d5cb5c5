-- dead_purge: when expired jobs, and dead jobs with their own keep_dead, are deleted.
--
-- A job that blocks its group or is kept forever has no row. The time is not a column of
-- job_retention, because an update at the job's death could wait for a sweep. It is not exported.
create table dead_purge (
  job_id bigint not null,
  redrives integer not null,
  queue_id bigint not null,
  purge_at timestamptz not null,
  primary key (job_id, redrives)
);

create index dead_purge_due on dead_purge (queue_id, purge_at);

comment on table dead_purge is 'Ends of the retention of dead jobs with their own keep_dead.';
comment on column dead_purge.job_id is 'Id of the job.';
comment on column dead_purge.redrives is 'The row applies while the dead job has this count.';
comment on column dead_purge.queue_id is 'Id of the queue.';
comment on column dead_purge.purge_at is 'The job''s dead_at plus its keep_dead.';
