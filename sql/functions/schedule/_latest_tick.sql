-- _latest_tick: returns the last tick at or before `until`. `tick` is any tick at or before it.
--
-- Notes:  Uses binary search, because a schedule may have missed many thousands of ticks.
create or replace function _latest_tick(
  times bigint[],
  every interval,
  timezone text,
  tick timestamptz,
  until timestamptz
)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
declare
  beyond timestamptz := until;
  middle timestamptz;
  following timestamptz := _next_tick(times, every, timezone, tick);
begin
  while following <= until loop
    tick := following;
    middle := tick + (beyond - tick) / 2;
    following := _next_tick(times, every, timezone, middle);
    if following > until then
      beyond := middle;
      following := _next_tick(times, every, timezone, tick);
    end if;
  end loop;
  return tick;
end
$$;
