-- _state_names: returns the states of all_jobs.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _state_names()
returns text[]
language sql
immutable
return '{ready,scheduled,waiting,suspended,running,dead,done,cancelled}'::text[];
