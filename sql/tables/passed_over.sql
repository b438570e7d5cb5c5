-- passed_over: what was to let a job go while another transaction held its row: a place in its
-- group, or the end of one that it waits for.
--
-- Whoever ends a job waits for nobody (_unpark_group_jobs, _unpark_dependents), and whoever held the row need not
-- have changed its place in the line: a producer who made it a parent, or an administrator who
-- rolled back. So claims look here once a second. Append-only, and almost always empty.
create table passed_over (
  queue_id bigint not null,
  group_key text collate "C",
  job_id bigint
);

-- As link.
alter table passed_over replica identity full;

comment on table passed_over is
  'Jobs that claims are to look at again. Written by whatever ends a job or frees a place, emptied '
  'by the housekeeping of claims and by sweep.';
comment on column passed_over.queue_id is 'The queue.';
comment on column passed_over.group_key is 'The group that has a place.';
comment on column passed_over.job_id is 'The job that has ended.';
