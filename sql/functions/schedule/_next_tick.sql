-- _next_tick: returns the first tick after a given time, or infinity if there is none. times is the
-- result of _parse_cron, or null with `every`.
--
-- Raises: nothing; the caller has validated the time zone.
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
  case when every is null then _cron_next_in_zone(times, _named_zone(timezone), after)
    else date_bin(every, after, 'epoch') + every end,
  'infinity');
