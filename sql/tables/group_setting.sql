-- group_setting: the pauses and the own limits of groups. Most groups have no row.
--
-- Claims only read these rows. A row remains for an hour after its pause, because claims unpark the
-- backlog of a group faster while its queue has a row here (_count_and_hold_groups).
create table group_setting (
  queue_id bigint not null,
  group_key text collate "C" not null,
  group_limit integer,
  rate_limit integer,
  rate_interval interval,
  paused_until timestamptz,
  primary key (queue_id, group_key)
);

create index group_setting_sweep on group_setting (paused_until)
where group_limit is null and rate_limit is null and rate_interval is null;

comment on table group_setting is 'Written by pause_group, resume_group and set_group_limits.';
comment on column group_setting.queue_id is 'Id of the queue.';
comment on column group_setting.group_key is 'Key of the group.';
comment on column group_setting.group_limit is 'Number of slots. Null uses the queue''s setting.';
comment on column group_setting.rate_limit is
  'Maximum number of starts in any rate_interval. Null uses the queue option group_rate_limit.';
comment on column group_setting.rate_interval is
  'Length of the window for the rate. Null uses the queue option group_rate_interval.';
comment on column group_setting.paused_until is
  'End of the last pause, infinity if it has no end, or null.';
