-- _job_backoff: returns the delay after a job's failed attempt. A setting that the job does not
-- have comes from `settings`, the version of its queue at enqueue.
create or replace function _job_backoff(j job, settings queue, attempt integer)
returns interval
language sql
volatile
return _backoff(
  attempt,
  coalesce(j.retry_backoff, settings.retry_backoff),
  coalesce(j.retry_factor, settings.retry_factor),
  coalesce(j.retry_delay, settings.retry_delay),
  _max_retry_delay(j.retry_delay, j.retry_max_delay, settings),
  coalesce(j.retry_jitter, settings.retry_jitter));
