-- job_external_id: the job that each external id of a queue names.
--
-- Ending a job does not touch this table, so that acks do no extra work. An external id is free
-- once its job is no longer stored; its next producer or _sweep_external_ids deletes the rows.
-- A producer can also take the id of a stored job; see _yields_external_ids.
--
-- A dead letter and its replay are new jobs. Each adds a row, because an update could wait for a
-- sweep. Producers and sweeps lock the first row.
create table job_external_id (
  queue_id bigint not null,
  job_id bigint not null,
  number bigint not null,
  sweep_at timestamptz,
  created_at timestamptz not null,
  external_id text collate "C" not null,
  primary key (external_id, queue_id, number)
);

create index job_external_id_job on job_external_id (job_id);
create index job_external_id_sweep on job_external_id (sweep_at) where sweep_at is not null;

comment on table job_external_id is
  'External ids, including those of jobs that have recently been deleted.';
comment on column job_external_id.queue_id is 'Id of the queue that the producer named.';
comment on column job_external_id.job_id is 'Id of the job; 0 until its producer has inserted it.';
comment on column job_external_id.number is
  'Position among the rows of the external id, from 1. The last row names the current job.';
comment on column job_external_id.sweep_at is
  'When _sweep_external_ids next looks for the job. Set only where number is 1.';
comment on column job_external_id.created_at is 'Database time when the row was inserted.';
comment on column job_external_id.external_id is 'The producer''s id, 1 to 1000 bytes.';
