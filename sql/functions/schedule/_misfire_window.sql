-- _misfire_window: returns the given misfire_window of a schedule, or else its default.
create or replace function _misfire_window(misfire text, given interval)
returns interval
language sql
immutable
return coalesce(given, case when misfire = 'skip' then interval '2 minutes' end);
