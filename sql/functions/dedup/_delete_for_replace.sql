-- _delete_for_replace: deletes and returns a job that is about to be replaced. Returns nulls if the
-- job is running, has children or no longer exists.
--
-- Locks:  the job's row; waits for a concurrent claim. As _reset_side_rows and _reset_steps.
--         Its row of retry_state, for which it can wait for a sweep.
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
  deleted job;
begin
  delete from job j
  where j.id = _delete_for_replace.job_id and j.lease_until is null
  returning j.* into deleted;
  if deleted.linked
    and exists (select from link l where l.job_id = _delete_for_replace.job_id and l.child)
  then
    -- Put the job back. The check needed the row lock, which excludes concurrent new children.
    insert into job overriding system value values (deleted.*);
    return null;
  end if;
  if deleted.token > 0 or _has_side_rows(deleted) then
    perform _reset_side_rows(array[deleted.id], options => _has_side_rows(deleted));
    delete from retry_state s where s.job_id = deleted.id;
  end if;
  return case when deleted.id is not null then _reset_steps(deleted) end;
end
$$;
