-- _sweep_second: returns the second of Unix time to which a claim's sweep belongs.
--
-- Notes:  Each second begins one interval early, so that schedules fire on time.
create or replace function _sweep_second(unix_time double precision)
returns double precision
language sql
immutable
return floor(unix_time + _maintenance_interval());
