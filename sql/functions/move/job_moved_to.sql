-- job_moved_to: returns the shard to which a job has moved.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function job_moved_to(job_id bigint)
returns integer
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (
    select m.shard from moved_jobs m
    where job_id between m.first_id and m.last_id and job_id = any (m.job_ids)
    limit 1);
end
$$;

comment on function job_moved_to is
  'Returns the number of the shard to which pgq router move has moved a job, or null if it has '
  'not. The job has a new id there. The old shard keeps this record for at least 30 days.';
