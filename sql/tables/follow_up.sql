-- follow_up: one row for each death of a job with on_failure, for get_job_options and doctor.
--
-- A second death adds a row, so that it never waits for a sweep. Only _sweep_side_rows deletes
-- rows. They are not exported, because the follow-up job need not be part of the export.
create table follow_up (
  job_id bigint not null,
  died_at timestamptz not null,
  sweep_at timestamptz not null,
  letter_id bigint,
  follow_up_id bigint,
  queue text collate "C" not null,
  primary key (job_id, died_at)
);

create index follow_up_sweep on follow_up (sweep_at);
create index follow_up_letter on follow_up (letter_id) where letter_id is not null;
create index follow_up_lost on follow_up (died_at) where follow_up_id is null;

comment on table follow_up is 'The follow-up job of each death of a job with on_failure.';
comment on column follow_up.job_id is 'Id of the job that died.';
comment on column follow_up.died_at is 'When the death was recorded.';
comment on column follow_up.sweep_at is 'When _sweep_side_rows next checks the row.';
comment on column follow_up.letter_id is 'Id of the job''s dead letter, or null.';
comment on column follow_up.follow_up_id is
  'Id of the follow-up job, or null if its queue did not exist.';
comment on column follow_up.queue is 'The queue that on_failure named.';
