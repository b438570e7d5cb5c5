-- dead_scan: the ranges of dead_at in which sweeps apply a queue's keep_dead.
--
-- Jobs with their own keep_dead stay in the index of dead jobs, and sweeps must not read them again
-- and again. The range that ends at infinity starts after the last one that a sweep has passed; a
-- queue without that row is read from its start. Concurrent sweeps can leave several such rows, of
-- which the highest applies. Any other range is read once, for jobs that appeared behind that
-- position. The table is not exported.
create table dead_scan (
  queue_id bigint not null,
  dead_after timestamptz not null,
  dead_until timestamptz not null,
  writer bigint not null,
  waits boolean not null,
  primary key (queue_id, dead_until, writer)
);

comment on table dead_scan is 'Ranges of dead jobs that sweeps have yet to examine.';
comment on column dead_scan.queue_id is 'Id of the queue.';
comment on column dead_scan.dead_after is 'Start of the range, exclusive.';
comment on column dead_scan.dead_until is 'End of the range, inclusive.';
comment on column dead_scan.writer is 'Transaction id, which distinguishes concurrent writers.';
comment on column dead_scan.waits is
  'Whether the transactions that were open when the row was written must end first.';
