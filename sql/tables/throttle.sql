-- throttle: the leases and recent starts of queues with max_running or rate_limit.
--
-- Each claim checks the listed leases against job and drops those that have ended or expired, so a
-- crashed worker leaks no capacity. Like mark, the table is append-only: under a held snapshot, an
-- updated row would become a long chain of dead versions.
create table throttle (
  queue_id bigint not null,
  seq bigint generated always as identity,
  job_ids bigint[] not null,
  tokens bigint[] not null,
  counted_until timestamptz[] not null,
  counted integer[] not null,
  counted_for interval,
  primary key (queue_id, seq)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500
);

comment on table throttle is
  'Usage of queue limits. A claim appends a row and deletes the previous one.';
comment on column throttle.queue_id is 'Id of the queue.';
comment on column throttle.seq is 'The highest value of a queue marks its current row.';
comment on column throttle.job_ids is 'Jobs that were leased when the row was written.';
comment on column throttle.tokens is 'Token of each job in job_ids.';
comment on column throttle.counted_until is
  'When each bucket of starts stops counting toward rate_limit. A bucket spans 1% of '
  'rate_interval.';
comment on column throttle.counted is 'Number of starts in each bucket.';
comment on column throttle.counted_for is
  'The rate_interval with which counted_until was computed. Null means the current one.';
