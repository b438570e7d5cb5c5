-- next_runs: when a schedule would run: a look ahead that changes nothing.
--
-- Locks:  none.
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
  if not coalesce(n between 0 and 1000, false) then
    raise exception 'n is out of range'
      using errcode = '22023', detail = format('n = %s', n), hint = 'It is 0 to 1000.';
  end if;
  after := coalesce(after, _now());
  if not after between '1970-01-01 00:00+00' and '9999-12-31 00:00+00' then
    raise exception 'after is out of range'
      using errcode = '22023',
        detail = format('after = %s', after),
        hint = 'It is an instant of the years 1970 to 9999.';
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

comment on function next_runs is
  'When a schedule with these times would run: the first n instants (0 to 1000) after another, or '
  'after now; none if never. cron: five fields, minute, hour, day of month, month, day of week, '
  'with lists, ranges, steps and names; or @hourly, @daily, @weekly, @monthly, @yearly. If both '
  'fields for days are restricted, one is enough. timezone: an IANA name, default UTC. Or every: '
  'an interval, counted from 1970-01-01 UTC. Errors: 22023.';
