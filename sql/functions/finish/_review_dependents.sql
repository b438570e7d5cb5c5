-- _review_dependents: restores or deletes the jobs that on_dead has cancelled because of jobs that
-- the caller has just redriven, restored or deleted, and restores the descendants that were
-- cancelled with them. Returns the rows of _review_cancelled_jobs.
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
  with reviewed as materialized (
    select * from _review_cancelled_jobs(
      _cancelled_with(ids) || _cancelled_for(ids), _unpark_batch() + cardinality(ids))
  )
  -- A job that was restored can have lost its dedup key to a later one.
  select r.job_id,
    case when r.outcome = 'restored' and _job_state(r.job_id) = 'gone' then 'duplicate'
      else r.outcome end
  from reviewed r
  -- The count makes all reviews precede the first test.
  where (select count(*) from reviewed) > 0;
end
$$;
