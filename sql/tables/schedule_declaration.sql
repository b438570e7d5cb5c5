-- schedule_declaration: a table that only the functions of release 0013 use.
--
-- Retired in release 0014. It remains for their calls that run during an upgrade.
create table schedule_declaration (
  application text collate "C" not null,
  digest bytea not null,
  outline bytea not null,
  queues text[] collate "C",
  schedules text[] collate "C" not null,
  replaced_at timestamptz,
  refused_at timestamptz,
  primary key (application, digest)
);

comment on table schedule_declaration is 'Lists of schedules. Written by declare_schedules.';
comment on column schedule_declaration.application is 'Name of the application.';
comment on column schedule_declaration.digest is 'Hash of the definitions and the queues.';
comment on column schedule_declaration.outline is 'Like digest, without payloads and headers.';
comment on column schedule_declaration.queues is 'Queues of the application; null if not given.';
comment on column schedule_declaration.schedules is 'Names of the schedules.';
comment on column schedule_declaration.replaced_at is
  'When another list replaced this one; null while it is in force.';
comment on column schedule_declaration.refused_at is
  'When this list was last declared without effect; null while it is in force.';
