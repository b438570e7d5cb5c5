-- _next_tick: the first tick after an instant, of a cron expression or of an interval.
-- times: what _parse_cron answers; null with every.
--
-- Locks:  none.
-- Raises: nothing; the time zone is known.
-- Notes:  Infinity for never, so that whoever waits for it waits.
create or replace function _next_tick(
  times bigint[],
  every interval,
  timezone text,
  after timestamptz
)
returns timestamptz
language sql
stable
return coalesce(
  case when every is null then _cron_next_in_zone(times, timezone, after)
    else date_bin(every, after, 'epoch') + every end,
  'infinity');

comment on function _next_tick is
  'First tick after an instant, of a parsed cron expression or an interval; infinity: never. '
  'Private.';
