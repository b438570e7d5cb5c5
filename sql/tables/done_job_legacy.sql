-- done_job_legacy: the parent of the daily history tables of release 0001, whose rows the upgrade
-- moves to done_job.
--
-- Retired in release 0013. Calls of release 0012 still use it. The view done_jobs reads it for
-- snapshots from before the move, and on a subscriber whose publisher is not upgraded yet.
--
-- The release that drops it must first call _move_legacy_history, and must refuse to drop a child
-- that still has rows, as on such a subscriber.
create table done_job_legacy (like done_job including indexes, primary key (id, keep_until));
analyze done_job_legacy;

comment on table done_job_legacy is 'Parent of the history tables that release 0001 created.';
