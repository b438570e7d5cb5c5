-- _review_dependents: restores or deletes the jobs that on_dead has cancelled because of jobs that
-- the caller has just redriven, restored or deleted. Returns the rows of _review_cancelled_jobs.
--
-- Locks:  as _review_cancelled_jobs.
-- Notes:  It handles one batch, plus one job for each given job. Maintenance handles the others.
create or replace function _review_dependents(ids bigint[])
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
begin
  return query
  select * from _review_cancelled_jobs(_cancelled_for(ids), _unpark_batch() + cardinality(ids));
end
$$;
