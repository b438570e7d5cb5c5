-- lane: the (queue, priority) pairs in use.
--
-- The id is computed by _lane_id, so a queue's lanes form one range and descending id order is
-- descending priority.
--
-- The index is deliberately not unique: the first producer at a new priority would block all others
-- until it commits. Readers tolerate duplicates. A lane also gets another row with its first
-- grouped or linked job, which switches the queue's claims to the corresponding path.
create table lane (
  id bigint not null,
  ordered boolean not null default false,
  linked boolean not null default false
);

create index lane_id on lane (id);

-- Without a primary key, a published table needs this to allow deletes.
alter table lane replica identity full;

comment on table lane is
  'One or more rows per queue and priority in use. Inserted by create_queue and _add_lane; deleted '
  'by drop_queue and by maintenance.';
comment on column lane.id is 'queue_id * 65536 + priority + 32768.';
comment on column lane.ordered is 'Whether the lane has had jobs with a group.';
comment on column lane.linked is
  'Whether the lane has had jobs with children or dependencies, or the queue a max_run_time or '
  'named limits.';
