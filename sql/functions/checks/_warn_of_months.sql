-- _warn_of_months: warns if a period that repeats from 1970 has months or years, because it then
-- drifts through the calendar.
--
-- Locks:  none.
-- Raises: the warning 01JQ1.
create or replace function _warn_of_months(what text, period interval, remedy text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if date_trunc('month', period) <> interval '0' then
    raise warning '% does not follow the calendar', what
      using errcode = '01JQ1',
        detail = format('%s is always %s days, counted from 1970-01-01 UTC',
          period, trim_scale(round(extract(epoch from period) / 86400, 2))),
        hint = remedy;
  end if;
end
$$;
