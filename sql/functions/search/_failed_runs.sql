-- _failed_runs: returns how many runs of a job have failed, with or without using an attempt. A
-- running attempt counts too.
--
-- Notes:  The arguments are columns of job.
create or replace function _failed_runs(job_id bigint, attempt integer, last_error text)
returns integer
language sql
stable
return attempt + case when last_error is null then 0 else _released_failures(job_id) end;
