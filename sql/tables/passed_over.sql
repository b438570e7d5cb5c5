-- passed_over: unparks to retry, because the parked job was locked or exceeded a call's limit.
--
-- A transaction that ends a job skips locked rows when it unparks others. The lock holder, such as
-- a producer adding a child or a transaction that rolls back, may leave the job parked. Maintenance
-- therefore retries once a second. Rows are never updated, and the table is usually empty.
--
-- A row with only a job_id also makes maintenance review that job; see _defer_reviews. With a
-- negative first id, it reviews the job's dependents; see _review_next_dependents.
create table passed_over (
  queue_id bigint not null,
  group_key text collate "C",
  job_id bigint
);

-- An upgrade can omit this index, so no function may require it; see up.sql of release 0003.
create index passed_over_queue on passed_over (queue_id, job_id);

-- Without a primary key, a published table needs this to allow deletes.
alter table passed_over replica identity full;

comment on table passed_over is 'Deferred unparks. Processed and deleted by _retry_unparks.';
comment on column passed_over.queue_id is 'Id of the queue.';
comment on column passed_over.group_key is
  'A group that may have a free slot. With job_id, the first id of a batch of its dependents, or '
  'null for all of them.';
comment on column passed_over.job_id is 'An ended job with parked dependents, or null.';
