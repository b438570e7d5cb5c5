-- discarded_job: the jobs that have left dead_job, or history early, and may have side rows.
--
-- Sweeps do not check the side rows of a dead job, and check those of a done job only when its
-- history expires. A redrive keeps these rows. A deletion skips those that are locked, and may not
-- lock the external ids. _sweep_discarded_jobs finds them through this table.
--
-- The index is not unique, because an insert would then wait for a sweep that deletes an equal row.
create table discarded_job (
  job_id bigint not null
);

create index discarded_job_id on discarded_job (job_id);

-- Without a primary key, a published table needs this to allow deletes.
alter table discarded_job replica identity full;

comment on table discarded_job is 'Jobs whose side rows the next sweep must check.';
comment on column discarded_job.job_id is 'Id of the job.';
