-- _max_retry_delay: returns the limit on retry delays, given the retry_delay and retry_max_delay of
-- a job, which may be null, and the settings of its queue.
--
-- Notes:  retry_max_delay only stops the growth of a given retry_delay. A queue's delay of 500 ms
--         is the default, which a lower limit does shorten.
create or replace function _max_retry_delay(
  own_delay interval,
  own_max_delay interval,
  settings queue
)
returns interval
language sql
immutable
return greatest(
  coalesce(own_max_delay, settings.retry_max_delay),
  coalesce(own_delay, nullif(settings.retry_delay, '500 ms')));
