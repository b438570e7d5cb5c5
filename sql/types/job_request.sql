-- job_request: one job that a producer asks for.
--
-- The fields are the arguments of enqueue after the queue, in the same order. They are as fixed as
-- those arguments, because a call that overlaps an upgrade builds the row by position.
create type job_request as (
  payload jsonb,
  priority integer,
  delay interval,
  run_at timestamptz,
  max_attempts integer,
  visibility_timeout interval,
  expires_in interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange,
  group_key text,
  dedup_key text,
  dedup_mode text,
  dedup_for interval,
  dedup_max_wait interval,
  parent_id bigint,
  depends_on bigint[],
  on_dead text,
  headers jsonb,
  options jsonb
);

comment on type job_request is 'The arguments of enqueue for one job. Private.';
