-- _lowest_sufficient: returns the lowest value of one retry setting at which the delays add up to
-- `needed` seconds, or `high` if there is none. The caller passes null for that setting.
create or replace function _lowest_sufficient(
  needed double precision,
  backoff text,
  retries double precision,
  factor double precision,
  longest double precision,
  first double precision,
  low double precision,
  high double precision,
  steps_per_unit double precision
)
returns double precision
language plpgsql
immutable
set search_path from current
as $$
declare
  low_step double precision := ceil(steps_per_unit * low);
  high_step double precision := ceil(steps_per_unit * high);
  middle double precision;
  tried double precision;
begin
  -- Bisection works because the sum grows with each setting.
  while low_step < high_step loop
    middle := floor((low_step + high_step) / 2);
    tried := middle / steps_per_unit;
    if needed <= _sum_of_delays(backoff, coalesce(retries, tried), coalesce(factor, tried),
      coalesce(longest, tried), coalesce(first, tried))
    then
      high_step := middle;
    else
      low_step := middle + 1;
    end if;
  end loop;
  return high_step / steps_per_unit;
end
$$;
