-- named_limit: the rates that queues can share. The queue option `limits` refers to them by name.
create table named_limit (
  name text collate "C" primary key,
  amount bigint not null,
  per interval not null
);

comment on table named_limit is 'Named limits. Written by create_limit, set_limit and drop_limit.';
comment on column named_limit.name is 'Name of the limit.';
comment on column named_limit.amount is 'Maximum sum of the costs that are claimed in a window.';
comment on column named_limit.per is 'The declared interval. The window is slightly longer.';
