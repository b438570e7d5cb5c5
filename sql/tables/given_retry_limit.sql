-- given_retry_limit: the versions of queue settings whose retry_max_delay was given as 5 minutes.
--
-- Table queue stores the default as the same value, but only a given limit shortens retry_delay.
-- Like the versions themselves, the rows are never changed or deleted.
create table given_retry_limit (
  version bigint primary key
);

comment on table given_retry_limit is
  'Versions of queue settings whose retry_max_delay of 5 minutes is not the default. Inserted by '
  'create_queue, alter_queue and import_jobs.';
comment on column given_retry_limit.version is 'Version in table queue.';
