-- _cron_days: returns the days of a month that a cron expression matches, as a bit mask. times is
-- the result of _parse_cron.
--
-- Notes:  _parse_cron_field defines the bits for L, LW and #. 34630287489 has every seventh bit
--         set: multiplying by it repeats a mask of weekdays.
create or replace function _cron_days(times bigint[], month_begins date)
returns bigint
language plpgsql
immutable
set search_path from current
as $$
declare
  last_day constant integer := (month_begins + interval '1 month')::date - month_begins;
  first_weekday constant integer := date_part('dow', month_begins)::integer;
  by_date bigint := times[3];
  by_weekday bigint := (times[5] & 127) * 34630287489 >> first_weekday << 1;
begin
  if times[3] >> 32 <> 0 then
    by_date := by_date
      | (((times[3] >> 32) & 1) << last_day)
      | ((times[3] >> 33) << (last_day
        - case (first_weekday + last_day - 1) % 7 when 6 then 1 when 0 then 2 else 0 end));
  end if;
  if times[5] >> 7 <> 0 then
    for week in 1..6 loop
      by_weekday := by_weekday | (
        (((times[5] >> (7 * week)) & 127) * 34630287489 >> first_weekday << 1)
        & (127::bigint << (case when week = 6 then last_day else 7 * week end - 6)));
    end loop;
  end if;
  return case when times[6] = 1 then by_date | by_weekday else by_date & by_weekday end
    & ((2::bigint << last_day) - 1);
end
$$;
