-- queue_pause: the end of a queue's pause, if it has one.
--
-- Only a queue whose column `paused` is true reads this table, so other claims do no extra work.
-- The pause is over at its end. A later sweep deletes the row and resets the column.
create table queue_pause (
  queue_id bigint primary key,
  until timestamptz not null
);

comment on table queue_pause is 'Pauses of queues that have an end. Written by pause_queue_until.';
comment on column queue_pause.queue_id is 'Id of the queue.';
comment on column queue_pause.until is 'End of the pause.';
