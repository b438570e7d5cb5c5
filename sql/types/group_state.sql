-- group_state: the limits that apply to a group, and their usage at one time.
create type group_state as (
  group_key text,
  slots integer,
  rate_limit integer,
  rate_interval interval,
  paused_until timestamptz,
  allowance integer,
  held_until timestamptz,
  usage tid,
  counted_until timestamptz,
  started_at timestamptz[],
  starts integer[]
);

comment on type group_state is 'The limits of a group and their usage. Private.';
comment on column group_state.group_key is 'Key of the group.';
comment on column group_state.slots is 'The group''s own group_limit, or the queue''s.';
comment on column group_state.rate_limit is 'Starts per rate_interval, or null for no limit.';
comment on column group_state.rate_interval is 'Length of the window for rate_limit.';
comment on column group_state.paused_until is
  'End of the pause, or null if the group is not paused.';
comment on column group_state.allowance is
  'Number of attempts that may start now, or null without a rate or pause.';
comment on column group_state.held_until is
  'If allowance is 0, the time before which no attempt can start. Otherwise null.';
comment on column group_state.usage is 'The group''s current row of group_throttle, or null.';
comment on column group_state.counted_until is 'The counted_until of that row.';
comment on column group_state.started_at is 'The buckets of that row that still count.';
comment on column group_state.starts is 'Number of starts in each of these buckets.';
