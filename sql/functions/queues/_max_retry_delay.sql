-- _max_retry_delay: returns the limit on retry delays, given the retry_delay and retry_max_delay of
-- a job, which may be null, and the settings of its queue.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The default limit does not shorten retry_delay.
create or replace function _max_retry_delay(
  own_delay interval,
  own_max_delay interval,
  settings queue
)
returns interval
language sql
stable
return coalesce(own_max_delay, case
  when coalesce(own_delay, settings.retry_delay) > settings.retry_max_delay
    and not _has_given_retry_limit(settings.version)
  then coalesce(own_delay, settings.retry_delay) else settings.retry_max_delay end);
