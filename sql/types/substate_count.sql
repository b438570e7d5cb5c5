-- substate_count: a row of count_substates.
create type substate_count as (
  queue text,
  retrying bigint,
  sleeping bigint,
  awaiting_signal bigint,
  exact boolean
);

comment on type substate_count is 'The numbers of jobs of a queue in each substate.';
comment on column substate_count.queue is 'Name of the queue.';
comment on column substate_count.retrying is 'Jobs that wait for another attempt after a failure.';
comment on column substate_count.sleeping is 'Jobs in a sleep.';
comment on column substate_count.awaiting_signal is 'Jobs that wait for a signal.';
comment on column substate_count.exact is 'False if the counts are lower bounds.';
