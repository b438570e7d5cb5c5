-- _duration_option: returns the duration under a key of options, or null if there is none.
--
-- Raises: 22023.
-- Notes:  A JSON number is rejected, because languages disagree about its unit.
create or replace function _duration_option(options jsonb, key text, forever boolean default false)
returns interval
language plpgsql
stable
set search_path from current
as $$
declare
  duration interval;
begin
  if jsonb_typeof(options -> key) not in ('string', 'null') then
    raise exception '% must be a string such as "1 hour", got %', key, left(options ->> key, 50)
      using errcode = '22023';
  end if;
  begin
    duration := (options ->> key)::interval;
  exception when data_exception then
    raise exception '% is not a valid interval: "%"', key, left(options ->> key, 50)
      using errcode = '22023', hint = 'For example "1 hour". "infinity" requires PostgreSQL 17.';
  end;
  if not _is_valid_duration(duration) then
    perform _check_duration(key, duration, forever);
  end if;
  return _fixed_interval_or_inf(duration);
end
$$;
