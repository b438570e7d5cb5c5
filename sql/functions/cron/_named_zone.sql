-- _named_zone: returns the argument of AT TIME ZONE that selects a zone of the time zone database.
--
-- Notes:  AT TIME ZONE prefers abbreviations, so CET would have no daylight saving time, and it
--         accepts POSIX specifications such as UTC+1. As in the TZ variable, a leading colon
--         excludes both. A lookup in pg_timezone_names would take about 50 ms.
--         UTC needs no database. Stored schedules can have offsets that it lacks, as Etc/GMT+05.
create or replace function _named_zone(timezone text)
returns text
language sql
immutable
return case when timezone ~ '^(UTC|Etc/GMT[+-][0-9]{1,2})$' then timezone else ':' || timezone end;
