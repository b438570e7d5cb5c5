-- job_count: a row of count_jobs.
create type job_count as (
  queue text,
  state text,
  count bigint
);

comment on type job_count is 'The number of jobs of a queue in one state.';
comment on column job_count.queue is 'Name of the queue.';
comment on column job_count.state is
  'ready, scheduled, waiting, suspended, running, dead, done or cancelled.';
comment on column job_count.count is 'Number of jobs.';
