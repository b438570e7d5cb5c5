-- loose_end: a cleanup item, built by _cleanup_item or _slot_item.
create type loose_end as (
  job_id bigint,
  queue_id bigint,
  dedup_key text,
  group_key text,
  awaited boolean
);

comment on type loose_end is 'The dedup key and group slot to release for a job. Private.';
comment on column loose_end.job_id is 'Id of the job, or 0 if the item is only a free slot.';
comment on column loose_end.queue_id is 'Id of the queue.';
comment on column loose_end.dedup_key is 'The key to release, or null.';
comment on column loose_end.group_key is
  'The group to unpark; null if there is none or it is blocked.';
comment on column loose_end.awaited is 'Whether the group may have parked jobs.';
