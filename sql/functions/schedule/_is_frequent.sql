-- _is_frequent: returns whether a schedule is frequent at a tick, so that the next job soon does
-- the work of a failed one.
--
-- Raises: as _next_tick.
-- Notes:  The ticks of a cron expression can be uneven, and the last one before a gap has no such
--         successor. run_schedule passes a time between ticks, which needs two within the hour.
create or replace function _is_frequent(s schedule, tick timestamptz)
returns boolean
language sql
stable
return s.misfire <> 'all' and case when s.every is not null then s.every < interval '1 hour'
  else _next_tick(s.times, null, s.timezone,
    _next_tick(s.times, null, s.timezone, tick - interval '1 microsecond'))
    < tick + interval '1 hour' end;
