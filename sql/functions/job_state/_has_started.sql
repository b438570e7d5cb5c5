-- _has_started: returns whether a job has been claimed since it joined its queue and group.
--
-- Notes:  The low 20 bits of a token count those claims; see _set_started.
create or replace function _has_started(token bigint)
returns boolean
language sql
immutable
return token & 1048575 <> 0;
