-- given_retry_limit: the versions of queue settings whose retry_max_delay was given.
--
-- Table queue stores a default like any other value, but only a given limit shortens retry_delay.
-- Like the versions themselves, the rows are never changed or deleted.
create table given_retry_limit (
  version bigint primary key
);

comment on table given_retry_limit is
  'Versions of queue settings whose retry_max_delay is not a default. Inserted by create_queue, '
  'alter_queue and import_jobs.';
comment on column given_retry_limit.version is 'Version in table queue.';
