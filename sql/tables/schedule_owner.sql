-- schedule_owner: a table that only the functions of release 0013 use.
--
-- Retired in release 0014. It remains for their calls that run during an upgrade.
create table schedule_owner (
  schedule text collate "C" primary key,
  application text collate "C" not null,
  queues text[] collate "C",
  digest bytea not null,
  state text not null check (state in ('declared', 'undeclared', 'pruned')),
  changed_at timestamptz not null
);

comment on table schedule_owner is 'Owners of schedules. Written by declare_schedules.';
comment on column schedule_owner.schedule is 'Name of the schedule.';
comment on column schedule_owner.application is 'Name of the application.';
comment on column schedule_owner.queues is
  'Queues of the application. If not given, null for a named one, and otherwise empty.';
comment on column schedule_owner.digest is 'Hash of the declared definition.';
comment on column schedule_owner.state is
  'declared, undeclared if the application no longer lists the schedule, or pruned.';
comment on column schedule_owner.changed_at is
  'changed_at of the schedule as it was declared, or the time at which it was pruned.';
