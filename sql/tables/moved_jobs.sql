-- moved_jobs: the old ids of the jobs that have moved to another shard, up to 10,000 in each row.
create table moved_jobs (
  first_id bigint not null,
  last_id bigint primary key,
  moved_at timestamptz not null,
  shard integer not null,
  job_ids bigint[] not null
);

comment on table moved_jobs is 'Ids of moved jobs. Written by _record_moved_jobs.';
comment on column moved_jobs.first_id is 'Lowest id in job_ids.';
comment on column moved_jobs.last_id is 'Highest id in job_ids.';
comment on column moved_jobs.moved_at is 'Database time of the move.';
comment on column moved_jobs.shard is 'Number of the shard that received the jobs.';
comment on column moved_jobs.job_ids is 'Ids that the jobs had on this shard.';
