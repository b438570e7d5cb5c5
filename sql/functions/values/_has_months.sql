-- _has_months: returns whether an interval has months or years.
create or replace function _has_months(period interval)
returns boolean
language sql
immutable
return date_trunc('month', period) <> interval '0';
