-- _fixed_interval_or_inf: applies _fixed_interval unless the duration is infinite.
--
-- Raises: nothing; the duration has passed _check_duration.
create or replace function _fixed_interval_or_inf(duration interval)
returns interval
language sql
immutable
return case when isfinite(duration) then _fixed_interval(duration) else duration end;
