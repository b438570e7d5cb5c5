-- discarded_job: the jobs that have left history early, and may still have side rows.
--
-- A sweep checks the side rows of a done job only when its history expires. The deletion of the job
-- skips those that are locked, and may not lock its external ids. _sweep_discarded_jobs finds them
-- through this table.
create table discarded_job (
  job_id bigint primary key
);

comment on table discarded_job is 'Jobs that have left history early and may still have side rows.';
comment on column discarded_job.job_id is 'Id of the deleted job.';
