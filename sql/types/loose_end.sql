-- loose_end: what a job that was removed leaves to be done, see _release_keys_and_slots.
create type loose_end as (
  job_id bigint,
  queue_id bigint,
  dedup_key text,
  group_key text,
  awaited boolean
);

comment on type loose_end is 'What a removed job leaves to be done. Private.';
comment on column loose_end.job_id is 'The job.';
comment on column loose_end.queue_id is 'Its queue.';
comment on column loose_end.dedup_key is 'A key that is free now; null: none.';
comment on column loose_end.group_key is 'Its group; null: none, or one that is not to go on.';
comment on column loose_end.awaited is 'Whether others may wait for its end.';
