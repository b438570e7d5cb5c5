-- declared_schedule: which definition of each declared schedule applies, and who last declared it.
--
-- A row applies only while its changed_at is that of the schedule. It is locked before the row of
-- the schedule, and its lock also protects the rows of schedule_definition.
create table declared_schedule (
  schedule text collate "C" primary key,
  changed_at timestamptz not null,
  declared_at timestamptz not null,
  instance text collate "C",
  queues text[],
  dormant_since timestamptz,
  restart_until timestamptz,
  digest bytea,
  application text collate "C",
  first_application text collate "C"
);

comment on table declared_schedule is
  'State of declared schedules. Written by declare_schedules and report_schedules.';
comment on column declared_schedule.schedule is 'Name of the schedule.';
comment on column declared_schedule.changed_at is 'changed_at of the schedule as it was declared.';
comment on column declared_schedule.declared_at is 'When its definition was last applied.';
comment on column declared_schedule.instance is
  'The last worker that declared it. Null for the schedule of a script, which always fires.';
comment on column declared_schedule.queues is 'The queues that this worker served, or null.';
comment on column declared_schedule.dormant_since is 'When it became dormant, or null.';
comment on column declared_schedule.restart_until is 'Only the calls of release 0013 use this.';
comment on column declared_schedule.digest is 'Hash of the definition that applies.';
comment on column declared_schedule.application is
  'The application of that worker or script, or null if it has no name.';
comment on column declared_schedule.first_application is
  'The first named application that had the schedule since it was last dormant, or null.';
