-- _record_discarded_jobs: makes the next sweep check the side rows of jobs that have left dead_job,
-- or have left history early.
--
-- Locks:  the new rows of discarded_job.
-- Notes:  If the jobs are deleted, call it after _delete_side_rows.
create or replace function _record_discarded_jobs(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  insert into discarded_job (job_id)
  select distinct s.job_id from _postponed_side_rows(ids) s;
end
$$;
