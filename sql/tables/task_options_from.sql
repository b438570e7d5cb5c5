-- task_options_from: the time of the upgrade to release 0014, in microseconds of Unix time, or 0
-- if the installation began with that release or a later one.
--
-- Older jobs and schedules do not record that their caller has removed an option of their task, so
-- apply_task_options leaves them alone. Marking each of them would rewrite the table job.
create sequence task_options_from minvalue 0;

comment on sequence task_options_from is
  'apply_task_options skips the jobs and schedules from before this time. Written by the upgrade.';
