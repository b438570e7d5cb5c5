-- _check_period: rejects months and years in `every` or in an aligned dedup_for.
--
-- Raises: 22023.
-- Notes:  These periods have a fixed length and repeat from 1970, so some calendar months would
--         have two of them and others none.
create or replace function _check_period(what text, period interval)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if _has_months(period) then
    raise exception '% must not have months or years, because they vary in length', what
      using errcode = '22023',
        detail = format('%s = %s', what, period),
        hint = case what
          when 'every'
          then 'Use cron => ''@monthly'', ''0 0 1 */3 *'' for quarters, or ''@yearly''.'
          else 'Put the month or year into dedup_key, or use a schedule with cron => ''@monthly''.'
        end || ' For a fixed period, give the number of days.';
  end if;
end
$$;
