-- _expiry_days: returns the range of days (UTC) on which the rows of a history partition expire, or
-- null if it is empty.
--
-- Notes:  Volatile, so that it sees rows committed while the caller waited for a lock.
create or replace function _expiry_days(part regclass)
returns daterange
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_sort = off
set jit = off
as $$
declare
  first_day date;
  last_day date;
begin
  execute format(
    'select (select (keep_until at time zone ''UTC'')::date from %1$s order by 1 limit 1), '
    '(select (keep_until at time zone ''UTC'')::date from %1$s order by 1 desc limit 1)', part)
  into first_day, last_day;
  return case when first_day is not null then daterange(first_day, last_day, '[]') end;
end
$$;
