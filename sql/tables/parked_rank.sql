-- parked_rank: hints that order the parked jobs of tenants by priority.
--
-- The index job_line sorts a group by time, so it cannot find an urgent job behind a backlog. The
-- jobs of a queue's lowest lane need no hint, so the table stays empty with one priority.
--
-- A row applies only while its job is parked with this lane and position, so other changes of the
-- job need not delete it. The index is not unique, because an insert would then wait for a
-- transaction that deletes an equal row.
create table parked_rank (
  queue_id bigint not null,
  group_key text collate "C" not null,
  lane_id bigint not null,
  group_position timestamptz not null,
  job_id bigint not null,
  sweep_at timestamptz not null
);

create index parked_rank_order on parked_rank (
  queue_id, group_key, lane_id desc, group_position, job_id);
create index parked_rank_sweep on parked_rank (sweep_at);

-- Without a primary key, a published table needs this to allow updates and deletes.
alter table parked_rank replica identity full;

comment on table parked_rank is
  'Hints for the order of the parked jobs of tenants. Written by _record_parked_ranks.';
comment on column parked_rank.queue_id is 'Id of the queue.';
comment on column parked_rank.group_key is 'Key of the job''s group.';
comment on column parked_rank.lane_id is 'Lane of the job when it was parked.';
comment on column parked_rank.group_position is 'Its position in the group at that time.';
comment on column parked_rank.job_id is 'Id of the job.';
comment on column parked_rank.sweep_at is 'When a sweep next checks whether the job is stored.';
