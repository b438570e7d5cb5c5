-- _state_names: returns the states of all_jobs.
create or replace function _state_names()
returns text[]
language sql
immutable
return '{ready,scheduled,waiting,suspended,running,dead,done,cancelled}'::text[];
