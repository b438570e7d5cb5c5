-- _limit_retry_delay: returns the new settings of a queue, and warns if the given retry_delay or
-- retry_max_delay conflicts with them.
--
-- Locks:  none.
-- Raises: as _warn_of_capped_delay.
-- Notes:  Once stored, a limit of 5 minutes counts as the default and yields to retry_delay. If the
--         caller gave that limit, retry_delay is lowered to it, which results in the same delays.
create or replace function _limit_retry_delay(settings queue, given queue)
returns queue
language plpgsql
stable
set search_path from current
as $$
begin
  perform _warn_of_capped_delay(settings, given.retry_delay, given.retry_max_delay);
  if given.retry_max_delay < _max_retry_delay(
    null, null, settings.retry_delay, settings.retry_max_delay)
  then
    settings.retry_delay := settings.retry_max_delay;
  end if;
  return settings;
end
$$;
