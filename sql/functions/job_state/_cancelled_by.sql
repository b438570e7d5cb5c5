-- _cancelled_by: returns the child or dependency whose failure cancelled a job, or null. The
-- argument is the column of done_job.
--
-- Raises: nothing, even for an invalid value from an import.
create or replace function _cancelled_by(restore_data jsonb)
returns bigint
language sql
immutable
return substring(restore_data ->> 'failed_job_id' from '^[0-9]{1,18}$')::bigint;
