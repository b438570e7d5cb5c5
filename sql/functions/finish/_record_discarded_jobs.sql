-- _record_discarded_jobs: makes the next sweep delete the side rows that remain of jobs that have
-- left history early.
--
-- Locks:  the new rows of discarded_job.
-- Notes:  Call it after _delete_side_rows.
create or replace function _record_discarded_jobs(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  insert into discarded_job (job_id)
  select unnest(_with_postponed_side_rows(ids))
  on conflict do nothing;
end
$$;
