-- given_retry_limit: a table that only the functions of release 0012 use.
--
-- It remains for their calls that run during an upgrade, and for a downgrade.
create table given_retry_limit (
  version bigint primary key
);

comment on table given_retry_limit is
  'Versions of queue settings whose retry_max_delay was given as 5 minutes before release 0013.';
comment on column given_retry_limit.version is 'Version in table queue.';
