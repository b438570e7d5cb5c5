-- dedup: the job that holds each dedup key of a queue.
--
-- Without a window (until is null), the row is deleted with its job. It can remain if a producer
-- had it locked at that moment; _reserve_key then treats it as free.
--
-- The row of a busy key has a sweep_at (_keep_key_until) and stays, with job_id 0, for the next
-- job. Under a held snapshot, an insert checks every dead version of the key; a HOT update does
-- not.
--
-- With a window, the row outlives its job and the key's next window reuses it. Sweeps delete unused
-- keys within two minutes. sweep_at is rounded to a whole minute so that most updates of a busy key
-- are HOT. Under a held snapshot, an index on `until` would instead accumulate dead entries that
-- every producer of the key must scan. If the job outlives the window, so does the row: the key is
-- free, but `replace` must find its predecessor.
--
-- A row with a window can also be a receipt of deliver_outbox, which has no job.
--
-- This is a table rather than a unique index on job so that a key can pass from a running job to
-- its successor without locking the job. An open producer would otherwise block its heartbeat and
-- ack.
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
  'Dedup keys in use. Written by producers; deleted with the job, or by sweeps '
  'after the window.';
comment on column dedup.queue_id is 'Id of the queue. Each queue has its own keys.';
comment on column dedup.key is 'The key, 1 to 1000 bytes.';
comment on column dedup.job_id is 'The job that holds the key; 0 if it is free or only reserved.';
comment on column dedup.until is
  'End of the dedup window, which can outlast the job. Null holds the key while the job is live.';
comment on column dedup.sweep_at is
  'When sweeps may delete the row: a minute boundary after until or the key''s last use.';
