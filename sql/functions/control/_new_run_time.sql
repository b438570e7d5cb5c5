-- _new_run_time: validates the arguments of reschedule and returns the time that they specify.
--
-- Raises: as _check_run_time; 22023 unless exactly one argument is given.
create or replace function _new_run_time(run_at timestamptz, delay interval)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
begin
  if num_nonnulls(run_at, delay) <> 1 then
    raise exception 'exactly one of run_at and delay is required' using errcode = '22023';
  end if;
  perform _check_run_time(run_at, delay);
  return coalesce(run_at, _now() + _fixed_interval(delay));
end
$$;
