-- _maintenance_interval: the seconds for which a session's claims skip maintenance after they have
-- run it.
create or replace function _maintenance_interval()
returns double precision
language sql
immutable
return 0.05;
