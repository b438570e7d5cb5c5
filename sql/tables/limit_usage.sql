-- limit_usage: the recent starts of each named limit, and the line of the queues that wait for it.
--
-- Like throttle, the table is append-only. A limit's rows are written only under
-- _named_limit_lock_key. The line has an array for each field of limit_place, because tools that
-- read an application's tables, such as Alembic, warn of a column with a composite type.
create table limit_usage (
  name text collate "C" not null,
  seq bigint not null,
  started_at timestamptz[] not null,
  costs bigint[] not null,
  queue_ids bigint[] not null default '{}',
  job_ids bigint[] not null default '{}',
  job_costs bigint[] not null default '{}',
  priorities integer[] not null default '{}',
  since timestamptz[] not null default '{}',
  fits_at timestamptz[] not null default '{}',
  primary key (name, seq)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500
);

comment on table limit_usage is
  'Usage of named limits. A claim appends a row and deletes the previous one.';
comment on column limit_usage.name is 'Name of the limit.';
comment on column limit_usage.seq is 'The highest value of a limit marks its current row.';
comment on column limit_usage.started_at is
  'Time of the last start in each bucket. A bucket spans 1% of the window.';
comment on column limit_usage.costs is 'Sum of the costs in each bucket.';
comment on column limit_usage.queue_ids is 'The queues that wait, in no particular order.';
comment on column limit_usage.job_ids is 'job_id of the limit_place of each queue.';
comment on column limit_usage.job_costs is 'cost of each place.';
comment on column limit_usage.priorities is 'priority of each place.';
comment on column limit_usage.since is 'since of each place.';
comment on column limit_usage.fits_at is 'fits_at of each place.';
