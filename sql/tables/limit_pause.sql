-- limit_pause: the latest pause of each named limit.
--
-- It is apart from named_limit, so that a handler's pause does not wait for a deployment that
-- changes the limit. A row stays after its pause has ended.
create table limit_pause (
  name text collate "C" primary key,
  until timestamptz not null
);

comment on table limit_pause is 'Pauses of named limits. Written by pause_limits.';
comment on column limit_pause.name is 'Name of the limit.';
comment on column limit_pause.until is 'End of the pause, or infinity.';
