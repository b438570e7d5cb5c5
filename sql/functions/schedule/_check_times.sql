-- _check_times: validates the cron expression, interval and time zone of a schedule.
--
-- Raises: 22023.
create or replace function _check_times(cron text, every interval, timezone text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if num_nonnulls(cron, every) <> 1 then
    raise exception 'either cron or every must be given'
      using errcode = '22023',
        hint = 'Pass exactly one, such as cron => ''0 8 * * mon-fri'' or every => ''90 min''.';
  end if;
  if cron is not null then
    perform _parse_cron(cron);
  elsif not coalesce(every >= interval '1 second' and date_part('epoch', every) >= 1, false) then
    raise exception 'every must be at least one second'
      using errcode = '22023', detail = format('every = %s', every);
  end if;
  perform _check_duration('every', every);
  if timezone is null then
    return;
  end if;
  if every is not null then
    raise exception 'timezone is not allowed with every'
      using errcode = '22023',
        hint = 'Intervals count from 1970-01-01 UTC. Use cron for a local time of day.';
  end if;
  begin
    perform timestamptz 'epoch' at time zone _named_zone(timezone);
  exception when invalid_parameter_value then
    raise exception 'no such time zone'
      using errcode = '22023',
        detail = format('timezone "%s"', left(timezone, 200)),
        hint = 'Use a name from pg_timezone_names, such as UTC or Europe/Berlin.';
  end;
end
$$;
