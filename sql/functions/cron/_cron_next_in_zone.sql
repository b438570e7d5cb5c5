-- _cron_next_in_zone: the first instant after another at which a cron expression is due in a time zone.
-- times: what _parse_cron answers.
--
-- Locks:  none.
-- Raises: nothing; the time zone is known.
-- Notes:  Where clocks change, as Vixie's cron means it. What runs each hour goes by the clock: it
--         leaves out what the clock leaves out, and runs in both hours of the same name. All else
--         runs once for each of its times: in the hour that is left out, at the instant when that
--         is over; in the hour that comes twice, the first time. Within an hour, `*/10 2 * * *`
--         goes on the second time, too.
--         Of two instants with one time PostgreSQL answers the second, and for a time that there
--         is not, one as far after the change. No zone changes twice within a day.
create or replace function _cron_next_in_zone(times bigint[], timezone text, after timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
declare
  hourly constant boolean := times[2] = 16777215;
  repeats constant boolean := times[7] = 1;
  wall timestamp := after at time zone timezone;
  again constant timestamptz := wall at time zone timezone;
  run timestamptz;
  ahead interval;
begin
  loop
    wall := _cron_next_local(times, wall);
    run := wall at time zone timezone;
    ahead := run at time zone timezone - wall;
    if ahead > interval '0' then
      run := _utc_offset_change(timezone, run - ahead, run);
      if hourly then
        wall := run at time zone timezone - interval '1 minute';
        continue;
      end if;
    else
      ahead := (run - interval '24 hours') at time zone timezone + interval '24 hours' - wall;
      if ahead > interval '0'
        and (run - ahead) at time zone timezone = wall
        and (run - ahead > after or not repeats)
      then
        run := run - ahead;
      end if;
    end if;
    exit when run > after or run is null;
  end loop;

  if repeats and again > after then
    -- It comes from the first of two hours: the second may have a time before what was found.
    wall := _utc_offset_change(timezone, after, again) at time zone timezone - interval '1 minute';
    run := least(run, _cron_next_local(times, wall) at time zone timezone);
  end if;
  return run;
end
$$;

comment on function _cron_next_in_zone is
  'First instant after another at which a parsed cron expression is due in a time zone; null: '
  'never. Private.';
