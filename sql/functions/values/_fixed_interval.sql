-- _fixed_interval: converts a duration to hours, minutes and seconds.
--
-- Raises: nothing; the duration has passed _check_duration.
-- Notes:  Days and months depend on the session's time zone: '120 days' is an hour shorter if
--         daylight saving time begins within it. Here a day is 24 hours, a month 30 days and a year
--         365.25 days.
create or replace function _fixed_interval(duration interval)
returns interval
language sql
immutable
return make_interval(secs => date_part('epoch', duration));
