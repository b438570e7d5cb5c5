-- _cancel_subtree: cancels a job and its descendants, and returns the count. Returns null and
-- changes nothing if there are descendants and cascade is false.
--
-- Locks:  as _lock_jobs and _cancel_locked.
create or replace function _cancel_subtree(job_id bigint, cascade boolean)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  locked bigint[];
begin
  if cascade or cardinality(_subtree_ids(array[job_id])) <= 1 then
    locked := _lock_jobs(array[job_id], descendants => cascade);
    -- The job can gain a child until it is locked.
    if cascade or cardinality(_subtree_ids(locked)) <= 1 then
      return _cancel_locked(locked);
    end if;
  end if;
  return null;
end
$$;
