-- _max_maintenance_pause: the seconds for which claims may put off maintenance that has left work.
--
-- Notes:  Expired leases and schedules wait for the pause too.
create or replace function _max_maintenance_pause()
returns double precision
language sql
immutable
return 1::double precision;
