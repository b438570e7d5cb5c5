-- schedule_report: the schedules that each worker instance declares.
--
-- Only the instance updates its row. No changing column is indexed, so the updates are HOT.
create table schedule_report (
  instance text collate "C" primary key,
  application text collate "C",
  queues text[] not null,
  schedules jsonb not null,
  stopped boolean not null,
  first_seen_at timestamptz not null,
  silent_at timestamptz not null,
  list_digest bytea
) with (fillfactor = 50);

comment on table schedule_report is 'Written and pruned by report_schedules.';
comment on column schedule_report.instance is 'Identifies one run of a worker.';
comment on column schedule_report.application is 'Name of the application, or null.';
comment on column schedule_report.queues is 'Queue names and patterns that the worker serves.';
comment on column schedule_report.schedules is 'The hash of each definition, by schedule name.';
comment on column schedule_report.stopped is 'Whether the last report was the final one.';
comment on column schedule_report.first_seen_at is 'Time of the first report.';
comment on column schedule_report.silent_at is
  'When the worker stopped or will have missed three reports.';
comment on column schedule_report.list_digest is
  'Hash of schedules, or null if release 0013 inserted the row.';
