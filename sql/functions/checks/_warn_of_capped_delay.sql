-- _warn_of_capped_delay: warns if a call's retry_delay and retry_max_delay, or one of them and the
-- queue's other setting, conflict.
--
-- Locks:  none.
-- Raises: the warning 01JQ1.
-- Notes:  Nobody has set a queue's retry_delay of 500 ms, so a lower limit is no conflict.
create or replace function _warn_of_capped_delay(
  target queue,
  retry_delay interval,
  retry_max_delay interval
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  delay constant interval := coalesce(retry_delay, nullif(target.retry_delay, '500 ms'));
  cap constant interval := _max_retry_delay(retry_delay, retry_max_delay, target);
begin
  if delay > cap and num_nonnulls(retry_delay, retry_max_delay) > 0 then
    raise warning 'retry_max_delay (%) shortens retry_delay (%)', cap, delay
      using errcode = '01JQ1',
        detail = format('queue "%s"', target.name),
        hint = 'Raise retry_max_delay, or lower retry_delay.';
  end if;
end
$$;
