-- _no_job: returns the job_id of a dedup key or an external id that no job holds.
create or replace function _no_job()
returns integer
language sql
immutable
return 0;
