-- pruned_pause: the schedules that were paused when declare_schedules pruned them. Only an admin
-- may end a pause, so a schedule that is created again with one of these names is paused.
create table pruned_pause (
  schedule text collate "C" primary key,
  queue text collate "C" not null
);

comment on table pruned_pause is
  'Pauses of pruned schedules. Inserted by declare_schedules, deleted by schedule and unschedule.';
comment on column pruned_pause.schedule is 'Name of the schedule.';
comment on column pruned_pause.queue is 'Name of its queue. The row moves with that queue.';
