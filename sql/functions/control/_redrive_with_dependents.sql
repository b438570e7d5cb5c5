-- _redrive_with_dependents: redrives or replays a batch as _change_dead_batch does, and restores
-- the jobs that on_dead has cancelled because of its jobs.
--
-- Locks:  as _change_dead_batch and _review_dependents. None in a dry run.
-- Raises: as _change_dead_batch.
-- Notes:  The outcome is null for a dependent that stays cancelled because one of its
--         prerequisites has not returned, such as a job behind a duplicate.
create or replace function _redrive_with_dependents(
  action text,
  filter jsonb,
  ids bigint[],
  dry_run boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  members constant bigint[] := _dead_tree_ids(ids, orphans => true);
  member_jobs constant bigint[] := _member_jobs(members);
  changed bigint[];
  returned bigint[];
begin
  for job_id, outcome in select * from _change_dead_batch(action, filter, ids, dry_run) loop
    if outcome in ('redriven', 'replayed') then
      changed := array_append(changed, job_id);
    end if;
    return next;
  end loop;
  returned := array(
    select coalesce(m.member_job, c.id)
    from unnest(changed) c (id)
    left join unnest(members, member_jobs) m (id, member_job) using (id));

  if dry_run then
    return query select * from _preview_dependents(returned);
  else
    return query
    select r.job_id, max(r.outcome) filter (where r.outcome not in ('shortened', 'unchanged'))
    from _review_dependents(returned) r
    group by r.job_id;
  end if;
end
$$;
