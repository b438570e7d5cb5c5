-- queue_state: the row of queue_stats.
create type queue_state as (
  queue text,
  paused boolean,
  ready bigint,
  scheduled bigint,
  waiting bigint,
  suspended bigint,
  running bigint,
  dead bigint,
  oldest_ready interval,
  done_last_minute bigint,
  dead_last_minute bigint,
  exact boolean
);

comment on type queue_state is 'Statistics of a queue, as returned by queue_stats.';
comment on column queue_state.queue is 'Name of the queue.';
comment on column queue_state.paused is 'Whether the queue is paused.';
comment on column queue_state.ready is
  'Jobs that are due and not leased, even if the queue is paused.';
comment on column queue_state.scheduled is 'Jobs with a future run time.';
comment on column queue_state.waiting is 'Jobs that wait for a group slot or for other jobs.';
comment on column queue_state.suspended is 'Jobs that wait for resume.';
comment on column queue_state.running is 'Jobs under a lease.';
comment on column queue_state.dead is 'Rows of dead_jobs.';
comment on column queue_state.oldest_ready is
  'Time since the first ready job became due or its lease expired; null if no job is ready.';
comment on column queue_state.done_last_minute is
  'Jobs finished or cancelled in the last minute; null if the queue keeps no history.';
comment on column queue_state.dead_last_minute is 'Jobs that died in the last minute.';
comment on column queue_state.exact is
  'False if a count reached the scan limit and is only a lower bound.';
