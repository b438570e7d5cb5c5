-- group_throttle: the recent starts of each group that has a rate limit.
--
-- A claim that starts jobs of a group holds the group's lock. It appends a row and deletes the
-- previous one, because under a held snapshot an updated row would become a long chain of dead
-- versions. A group therefore has one row, with at most 101 buckets.
create table group_throttle (
  queue_id bigint not null,
  group_key text collate "C" not null,
  counted_until timestamptz not null,
  started_at timestamptz[] not null,
  starts integer[] not null,
  primary key (queue_id, group_key, counted_until)
) with (
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 5000
);

-- The predicate is always true. It keeps the lookup of one group from using this index.
create index group_throttle_sweep on group_throttle (counted_until)
where isfinite(counted_until);

comment on table group_throttle is 'Usage of group rates. Written by claims.';
comment on column group_throttle.queue_id is 'Id of the queue.';
comment on column group_throttle.group_key is 'Key of the group.';
comment on column group_throttle.counted_until is
  'When the last start stops counting. The highest value of a group marks its current row.';
comment on column group_throttle.started_at is
  'The last start in each bucket, in ascending order. A bucket spans 1% of the interval.';
comment on column group_throttle.starts is 'Number of starts in each bucket.';
