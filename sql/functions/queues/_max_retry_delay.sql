-- _max_retry_delay: returns the limit on retry delays, given the retry_delay and retry_max_delay of
-- a job, which may be null, and the settings of its queue.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A queue's limit of 5 minutes is the default, which does not shorten retry_delay.
create or replace function _max_retry_delay(
  own_delay interval,
  own_max_delay interval,
  queue_delay interval,
  queue_max_delay interval
)
returns interval
language sql
immutable
return coalesce(own_max_delay, greatest(queue_max_delay,
  case when queue_max_delay = '5 min' then coalesce(own_delay, queue_delay) end));
