-- throttle: per queue with max_running or rate_limit, what its claims have taken: the leases that
-- may still run, and how many have begun lately. Append-only; the highest seq counts.
--
-- Who runs is read from the jobs themselves: what is named here and has ended, or whose lease ran
-- out, does not count. So a worker that dies leaves nothing behind. Like `mark`, it is no row that
-- is updated: a chain of its dead versions would slow each claim down while a snapshot is held.
create table throttle (
  queue_id bigint not null,
  seq bigint generated always as identity,
  job_ids bigint[] not null,
  tokens bigint[] not null,
  counted_until timestamptz[] not null,
  counted integer[] not null,
  primary key (queue_id, seq)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500
);

comment on table throttle is
  'Leases of queues with limits. Append-only. Written by _claim_grouped, pruned by _lock_limit_usage.';
comment on column throttle.queue_id is 'The queue.';
comment on column throttle.seq is 'The highest one of a queue counts.';
comment on column throttle.job_ids is 'Jobs that had a lease, or have just got one.';
comment on column throttle.tokens is 'Their tokens at that claim.';
comment on column throttle.counted_until is
  'Until when starts count for rate_limit: a hundredth of the interval is counted together.';
comment on column throttle.counted is 'How many starts, for each of these instants.';
