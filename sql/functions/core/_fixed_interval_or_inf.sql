-- _fixed_interval_or_inf: as _fixed_interval, for a duration that may be infinite.
--
-- Locks:  none.
-- Raises: nothing; the duration has passed _check_duration.
create or replace function _fixed_interval_or_inf(duration interval)
returns interval
language sql
immutable
return case when isfinite(duration) then _fixed_interval(duration) else duration end;

comment on function _fixed_interval_or_inf is '_fixed_interval, but infinity stays. Private.';
