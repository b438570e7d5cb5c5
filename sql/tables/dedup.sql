-- dedup: who holds a dedup key of a queue, and until when no second job may have it.
--
-- Without a window (until is null) that is as long as the job lives, and the row goes with it. A
-- row whose job is gone means nothing then (_reserve_key takes it over). They are rare: whoever ends a
-- job removes its row, except where a producer is just passing the key on.
--
-- With one, the row outlives its job, and the next window of the key takes it over. Only a key that
-- is not used again is removed by sweeps, within a minute or two: sweep_at is a full minute, and
-- the same for all windows that end in one. So a key in steady use is a chain of HOT updates, and
-- while a snapshot is held the index does not fill with dead entries, which each producer of the
-- key would have to walk: after 10,000 windows under one snapshot the next one took 0.5 ms to
-- begin, and 17 with an index on `until`.
--
-- A table and not a unique index on job: when a running job's key passes to its successor, only
-- this row changes. Were it the job's own row, a producer that stays open would hold up the
-- heartbeat and the ack of a job that runs.
create table dedup (
  queue_id bigint not null,
  key text collate "C" not null,
  job_id bigint not null,
  until timestamptz,
  sweep_at timestamptz,
  primary key (queue_id, key)
) with (
  fillfactor = 80
);

create index dedup_sweep on dedup (queue_id, sweep_at) where sweep_at is not null;

comment on table dedup is
  'Dedup keys in use. Written by enqueue and enqueue_many (_reserve_key, _assign_key); removed with the '
  'job, or after the window by sweeps.';
comment on column dedup.queue_id is 'The queue: keys of two queues never meet.';
comment on column dedup.key is 'As the producer gave it, 1 to 1000 bytes.';
comment on column dedup.job_id is 'The job that holds it; 0 while that is being inserted.';
comment on column dedup.until is
  'End of its window: no other job gets the key before, whatever becomes of this one. Null: the '
  'key is held as long as the job lives.';
comment on column dedup.sweep_at is 'When sweeps may remove the row: a full minute after until.';
