-- _time_bucket: returns the start of the 100 ms bucket that contains an instant.
create or replace function _time_bucket(instant timestamptz)
returns timestamptz
language sql
immutable
return date_bin('100 ms', instant, timestamptz '2000-01-01 00:00:00+00');
