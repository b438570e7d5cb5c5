-- pruned_pause: a table that only the functions of release 0013 use.
--
-- Retired in release 0014. It remains for their calls that run during an upgrade.
create table pruned_pause (
  schedule text collate "C" primary key,
  queue text collate "C" not null
);

comment on table pruned_pause is
  'Pauses of pruned schedules. Inserted by declare_schedules, deleted by schedule and unschedule.';
comment on column pruned_pause.schedule is 'Name of the schedule.';
comment on column pruned_pause.queue is 'Name of its queue. The row moves with that queue.';
