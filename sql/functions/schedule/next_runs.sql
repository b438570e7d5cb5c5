-- next_runs: previews the run times of a cron expression or interval.
--
-- Raises: 22023.
create or replace function next_runs(
  cron text default null,
  every interval default null,
  timezone text default null,
  n integer default 10,
  after timestamptz default null
)
returns table (run_at timestamptz)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  times bigint[];
begin
  perform _check_times(cron, every, timezone);
  perform _check_period('every', every);
  if not coalesce(n between 0 and 1000, false) then
    raise exception 'n is out of range'
      using errcode = '22023', detail = format('n = %s', n), hint = 'The range is 0 to 1000.';
  end if;
  after := coalesce(after, _now());
  if not after between '1970-01-01 00:00+00' and '9999-12-31 00:00+00' then
    raise exception 'after is out of range'
      using errcode = '22023',
        detail = format('after = %s', after),
        hint = 'Use a time in the years 1970 to 9999.';
  end if;
  times := _parse_cron(cron);
  for i in 1..n loop
    after := _next_tick(times, _fixed_interval(every), coalesce(timezone, 'UTC'), after);
    exit when after = 'infinity';
    run_at := after;
    return next;
  end loop;
end
$$;

comment on function next_runs is $comment$
Returns the next times at which a schedule would run, or no rows if it never would.

Pass either `cron` or `every`.

A cron expression has five fields: minute, hour, day of month, month and day of week. They accept
lists, ranges, steps and names. If both day fields are restricted, either may match.

The day of month also accepts `L` (the last day) and `LW` (the last from Monday to Friday). The day
of week also accepts `fri#2` (the second Friday) and `friL` (the last). Both accept `?` for `*`.

If either day field starts with `*`, both must match. Sunday is 0 or 7. A time zone that is also an
abbreviation means the zone, so `CET` has summer time.

At a daylight saving change, the ticks of a skipped hour run once after it, unless the schedule runs
every hour. In a repeated hour, a fixed time such as `30 2 * * *` runs once. A schedule that runs
every hour, or throughout that hour, runs both times.

Arguments:
  cron: A cron expression, or `@hourly`, `@daily`, `@weekly`, `@monthly` or `@yearly`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. It cannot have months or years.
  timezone: The time zone of `cron`: a name from `pg_timezone_names`, in any letter case. Null means
    UTC. Not allowed with `every`.
  n: The number of times to return, 0 to 1000.
  after: The time after which to start, in the years 1970 to 9999. Null means now.

Errors: 22023.

Example:
  select run_at at time zone 'UTC'
  from pgq_sql.next_runs('0 8 * * mon', timezone => 'Europe/Berlin', n => 1, after => '2030-01-01');
  -- 2030-01-07 07:00:00
$comment$;
