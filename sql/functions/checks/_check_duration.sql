-- _check_duration: rejects a duration outside 0 to 9007199254740 ms. Null is accepted, and so is
-- infinity if forever is true.
--
-- Raises: 22023.
-- Notes:  A double represents every whole millisecond of this range exactly.
--         The range is tested twice because interval comparison uses 360-day years and
--         _fixed_interval uses 365.25: '-1 year 360 days' is zero in one and negative in the other.
create or replace function _check_duration(
  what text,
  duration interval,
  forever boolean default false
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if duration is null
    or _is_valid_duration(duration)
    or (forever and not isfinite(duration) and duration > '0')
  then
    return;
  end if;
  raise exception '% is out of range', what
    using errcode = '22023',
      detail = format('%s = %s', what, duration),
      hint = 'Durations are 0 to 9007199254740 ms.';
end
$$;
