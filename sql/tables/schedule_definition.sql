-- schedule_definition: the definitions that were declared for each schedule.
--
-- Reports refer to them by hash, because the capability `worker` must not be able to enqueue.
create table schedule_definition (
  schedule text collate "C" not null,
  digest bytea not null,
  definition jsonb not null,
  seen bigint not null,
  applications text[] collate "C" not null,
  queues text[],
  tick_at timestamptz,
  last_tick_at timestamptz,
  primary key (schedule, digest)
);

comment on table schedule_definition is 'Definitions of schedules. Inserted by declare_schedules.';
comment on column schedule_definition.schedule is 'Name of the schedule.';
comment on column schedule_definition.digest is 'Hash of the definition as it was declared.';
comment on column schedule_definition.definition is 'The arguments of schedule, as an object.';
comment on column schedule_definition.seen is
  'Numbers the definitions of one schedule in the order in which they were first declared.';
comment on column schedule_definition.applications is 'The named applications that declared it.';
comment on column schedule_definition.queues is
  'The queues in the code that last declared it; null if they were not given.';
comment on column schedule_definition.tick_at is
  'The next tick when another definition last replaced this one, or null.';
comment on column schedule_definition.last_tick_at is 'The last processed tick at that time.';
