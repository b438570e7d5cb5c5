-- imported_job: the jobs that imports have added to a queue, so that no import adds them again.
--
-- A row outlives its job, because a finished job must not run again. Only a purge of the job or a
-- drop of the queue deletes it. The table is not exported, but a move copies its rows.
create table imported_job (
  queue_id bigint not null,
  old_id bigint not null,
  digest bigint not null,
  job_id bigint not null,
  primary key (queue_id, old_id, digest)
);

create index imported_job_copy on imported_job (job_id);

comment on table imported_job is 'Jobs that imports have added. Written by _apply_import.';
comment on column imported_job.queue_id is 'Id of the queue, or 0 for a job of a dropped queue.';
comment on column imported_job.old_id is 'Id of the job in the export.';
comment on column imported_job.digest is 'Hash that distinguishes jobs with the same old_id.';
comment on column imported_job.job_id is 'Id of the job here, or 0 if it was gone before a move.';
