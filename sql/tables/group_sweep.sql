-- group_sweep: the group at which the next sweep of a queue continues its search for stranded jobs.
--
-- A sweep deletes the row and inserts another if it does not reach the last group. Concurrent
-- sweeps can leave several rows, of which the next one uses the highest key. It is not exported.
create table group_sweep (
  queue_id bigint not null,
  writer bigint not null,
  group_key text collate "C" not null,
  primary key (queue_id, writer)
);

comment on table group_sweep is
  'Positions of sweeps among the groups of a queue. Written by _defer_group_unparks.';
comment on column group_sweep.queue_id is 'Id of the queue.';
comment on column group_sweep.writer is 'Transaction id, which distinguishes concurrent sweeps.';
comment on column group_sweep.group_key is 'The first group that the next sweep examines.';
