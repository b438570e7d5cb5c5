-- _restore_dependents: calls _review_dependents for a call whose result omits the dependents.
--
-- Locks:  as _review_dependents.
-- Raises: the warning 01JQ1 if a job cannot return.
create or replace function _restore_dependents(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  obstacles constant text[] := array(
    select distinct format('job %s: %s', r.job_id, r.outcome)
    from _review_dependents(ids) r
    -- A new tree does the work of a superseded job.
    where r.outcome not in ('restored', 'shortened', 'unchanged') and not _is_superseded(r.job_id)
      -- _check_restored_job reports the descendants.
      and not exists (
        select from link l
        where l.on_id = r.job_id and l.on_id > 0 and l.error = _with_parent_mark()
        offset 0)
    order by 1);
begin
  if obstacles <> '{}' then
    raise warning 'cannot restore every job that on_dead has cancelled'
      using errcode = '01JQ1', detail = array_to_string(obstacles[1:10], ', ');
  end if;
end
$$;
