-- group_cursor: the position of round robin in each lane. The last row of a lane is current.
--
-- Claims insert rows and never update one, so they do not wait for each other. The position only
-- selects the next group, and is not exported.
create table group_cursor (
  lane_id bigint not null,
  step bigint not null,
  writer bigint not null,
  group_key text collate "C" not null,
  primary key (lane_id, step, writer)
);

comment on table group_cursor is 'Positions of round robin. Written by _move_group_cursor.';
comment on column group_cursor.lane_id is 'Id of the lane.';
comment on column group_cursor.step is 'One more than the step that the claim read.';
comment on column group_cursor.writer is 'Transaction id, which distinguishes concurrent claims.';
comment on column group_cursor.group_key is 'The last group visited. The next has a lower key.';
