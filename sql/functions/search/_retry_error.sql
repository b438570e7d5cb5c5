-- _retry_error: returns the last error of a retrying job.
--
-- Notes:  The arguments are columns of job. An expired lease is not in last_error before a sweep.
create or replace function _retry_error(job_id bigint, lease_until timestamptz, last_error text)
returns text
language sql
stable
return case when lease_until is null then last_error else (_expiry_errors(array[job_id]))[1] end;
