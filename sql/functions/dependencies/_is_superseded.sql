-- _is_superseded: returns whether a job is cancelled, and a new job has taken its external id or
-- that of an ancestor. Such a job cannot return, because the new tree does its work. Neither can a
-- job that _cancel_superseded has cancelled for its successor.
--
-- Notes:  _supersede marks only the job that had the id, and not its descendants.
create or replace function _is_superseded(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  -- A lookup in history reads every partition, so this omits those that it can.
  return exists (
    with recursive lineage (id) as (
      select job_id
      union
      -- A cascade repeats this walk for each job, so it avoids the calls of _linked_parent.
      select l.job_id
      from lineage a, lateral (
        select x.job_id from link x where x.on_id = a.id and x.on_id > 0 and x.child limit 1
      ) l
    )
    select
    from lineage a, lateral (
      select x.restore_data from done_job x
      where x.id = a.id and not exists (select from job j where j.id = a.id)
      limit 1
    ) d
    where d.restore_data ? 'resubmitted'
  ) and exists (select from done_job d where d.id = job_id);
end
$$;
