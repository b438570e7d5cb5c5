-- _cron_next_local: returns the next local time at which a cron expression matches, or null. times
-- is the result of _parse_cron.
--
-- Notes:  Searches a month at a time, with the matching days as one bit mask. The rarest date,
--         February 29 on a given weekday, occurs within 40 years, so the search stops there.
create or replace function _cron_next_local(times bigint[], after timestamp)
returns timestamp
language plpgsql
immutable
set search_path from current
as $$
declare
  start constant timestamp := date_trunc('minute', after) + interval '1 minute';
  year integer := date_part('year', start)::integer;
  month integer := date_part('month', start)::integer;
  day integer := date_part('day', start)::integer;
  hour integer := date_part('hour', start)::integer;
  minute integer := _first_bit(times[1], date_part('minute', start)::integer);
  last_year constant integer := year + 40;
  found_day integer;
begin
  if minute is null or (times[2] >> hour) & 1 = 0 then
    hour := _first_bit(times[2], hour + 1);
    minute := _first_bit(times[1], 0);
  end if;
  if hour is null then
    day := day + 1;
    hour := _first_bit(times[2], 0);
  end if;
  while year <= last_year loop
    if (times[4] >> month) & 1 = 1 then
      found_day := _first_bit(_cron_days(times, make_date(year, month, 1)), day);
      if found_day is not null then
        if found_day > day then
          hour := _first_bit(times[2], 0);
          minute := _first_bit(times[1], 0);
        end if;
        return make_timestamp(year, month, found_day, hour, minute, 0);
      end if;
    end if;
    -- In later months, every day is after the start.
    day := 0;
    year := year + month / 12;
    month := month % 12 + 1;
  end loop;
  return null;
end
$$;
