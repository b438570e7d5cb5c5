-- _delete_for_replace: takes a job that does not run and has no children out of its queue, to be put back
-- with other contents.
--
-- Locks:  the job's row: a claim that is just taking it is waited for.
-- Raises: nothing.
create or replace function _delete_for_replace(job_id bigint)
returns job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  withdrawn job;
begin
  delete from job j
  where j.id = _delete_for_replace.job_id and j.lease_until is null
  returning j.* into withdrawn;
  if withdrawn.linked
    and exists (select from link l where l.job_id = _delete_for_replace.job_id and l.child)
  then
    -- Only now is it certain that no child is just being added.
    insert into job overriding system value values (withdrawn.*);
    return null;
  end if;
  return withdrawn;
end
$$;

comment on function _delete_for_replace is
  'Removes a job that does not run and answers its row, nulls if it runs, has children or is '
  'gone. Private.';
