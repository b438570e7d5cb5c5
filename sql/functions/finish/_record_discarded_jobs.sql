-- _record_discarded_jobs: makes the next sweep check the side rows of jobs that have left dead_job,
-- or have left history early.
--
-- Locks:  their rows of discarded_job. It can wait for a sweep if a job already has one.
-- Notes:  If the jobs are deleted, call it after _delete_side_rows.
create or replace function _record_discarded_jobs(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  insert into discarded_job (job_id)
  select distinct s.job_id from _postponed_side_rows(ids) s
  on conflict (job_id) do update set job_id = excluded.job_id where false;
end
$$;
