-- _checked_pause_end: validates the arguments for the end of a pause, and returns that end.
--
-- Raises: 22023.
create or replace function _checked_pause_end(
  until timestamptz,
  duration interval,
  clock timestamptz
)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
begin
  perform _check_duration('duration', duration);
  if until is not null and duration is not null then
    raise exception 'until and duration cannot both be given' using errcode = '22023';
  elsif until <> 'infinity' and not _is_valid_run_at(until, clock) then
    raise exception 'until is out of range'
      using errcode = '22023',
        detail = format('until = %s', until),
        hint = 'It must be infinity, or a finite time at most 9007199254740 ms from now.';
  end if;
  return coalesce(until, clock + _fixed_interval(duration), 'infinity');
end
$$;
