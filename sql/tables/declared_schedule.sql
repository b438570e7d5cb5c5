-- declared_schedule: the last worker that declared each schedule, and whether it is dormant.
--
-- A row applies only while its changed_at is that of the schedule. A schedule without such a row
-- never becomes dormant. The row is locked before that of the schedule.
create table declared_schedule (
  schedule text collate "C" primary key,
  changed_at timestamptz not null,
  declared_at timestamptz not null,
  instance text collate "C",
  queues text[],
  dormant_since timestamptz,
  restart_until timestamptz
);

comment on table declared_schedule is
  'Dormancy of schedules. Written by declare_schedules and report_schedules.';
comment on column declared_schedule.schedule is 'Name of the schedule.';
comment on column declared_schedule.changed_at is 'changed_at of the schedule as it was declared.';
comment on column declared_schedule.declared_at is 'When declare_schedules last applied it.';
comment on column declared_schedule.instance is 'The last worker that reported it, or null.';
comment on column declared_schedule.queues is
  'The queues that its last declarer served; null if they are unknown.';
comment on column declared_schedule.dormant_since is 'When it became dormant, or null.';
comment on column declared_schedule.restart_until is
  'If it is declared again before this time, its dormant ticks count as missed ticks.';
