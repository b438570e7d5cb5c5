-- _cron_next_in_zone: returns the next time at which a cron expression matches in a time zone, or
-- null. times is the result of _parse_cron.
--
-- Raises: nothing; the caller has validated the time zone.
-- Notes:  Daylight saving changes are handled as in Vixie cron. An expression that matches every
--         hour follows the local clock: it omits a skipped hour and runs twice in a repeated one.
--         Any other expression runs once for each matching time: at the end of a skipped hour, and
--         in the first pass of a repeated hour. If its minute field starts with a star, as in `*/10
--         2 * * *`, it also runs in the second pass.
--         PostgreSQL resolves an ambiguous local time to the later instant, and moves a nonexistent
--         one forward by the length of the gap. No zone changes twice in a day.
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
  second_pass constant timestamptz := wall at time zone timezone;
  run timestamptz;
  shift interval;
begin
  loop
    wall := _cron_next_local(times, wall);
    run := wall at time zone timezone;
    shift := run at time zone timezone - wall;
    if shift > interval '0' then
      run := _utc_offset_change(timezone, run - shift, run);
      if hourly then
        wall := run at time zone timezone - interval '1 minute';
        continue;
      end if;
    else
      shift := (run - interval '24 hours') at time zone timezone + interval '24 hours' - wall;
      if shift > interval '0'
        and (run - shift) at time zone timezone = wall
        and (run - shift > after or not repeats)
      then
        run := run - shift;
      end if;
    end if;
    exit when run > after or run is null;
  end loop;

  if repeats and second_pass > after then
    -- `after` is in the first pass of a repeated hour, so the second pass may match before `run`.
    wall := _utc_offset_change(timezone, after, second_pass) at time zone timezone
      - interval '1 minute';
    run := least(run, _cron_next_local(times, wall) at time zone timezone);
  end if;
  return run;
end
$$;
