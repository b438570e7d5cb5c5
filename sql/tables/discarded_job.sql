-- discarded_job: the jobs that have left dead_job, or history early, and may have side rows.
--
-- Sweeps do not check the side rows of a dead job, and check those of a done job only when its
-- history expires. A redrive keeps these rows. A deletion skips those that are locked, and may not
-- lock the external ids. _sweep_discarded_jobs finds them through this table.
--
-- A writer locks the row that a job already has. A sweep would otherwise consume that row before
-- the writer commits, and could postpone the side rows again.
create table discarded_job (
  job_id bigint primary key
);

comment on table discarded_job is 'Jobs whose side rows the next sweep must check.';
comment on column discarded_job.job_id is 'Id of the job.';
