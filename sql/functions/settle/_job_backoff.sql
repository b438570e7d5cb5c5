-- _job_backoff: returns the delay after a job's failed attempt, given its own retry settings. One
-- that is null comes from `settings`, the version of its queue at enqueue.
create or replace function _job_backoff(
  attempt integer,
  backoff text,
  factor double precision,
  delay interval,
  max_delay interval,
  jitter numrange,
  settings queue
)
returns interval
language sql
volatile
return _backoff(
  attempt,
  coalesce(backoff, settings.retry_backoff),
  coalesce(factor, settings.retry_factor),
  coalesce(delay, settings.retry_delay),
  _max_retry_delay(delay, max_delay, settings),
  coalesce(jitter, settings.retry_jitter));
