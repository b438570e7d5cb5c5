-- _cancel_batch: cancels those of the given jobs that still match a filter, with their descendants.
--
-- Locks:  as _lock_jobs and _cancel_locked; none in a dry run.
-- Notes:  Without cascade, a job is cancelled only if all its descendants match too, whichever
--         batch they belong to.
create or replace function _cancel_batch(
  filter jsonb,
  ids bigint[],
  dry_run boolean,
  cascade boolean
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
  members constant bigint[] := case when dry_run then _subtree_ids(ids)
    else _lock_jobs(ids, descendants => true) end;
  matching constant bigint[] := _still_matching(filter, members);
  selected constant bigint[] := array(select unnest(ids) intersect select unnest(matching));
  kept bigint[];
  cancelled bigint[];
begin
  if not cascade then
    kept := array(
      with recursive up (id) as (
        (select unnest(members) except select unnest(matching))
        union
        select j.parent_id
        from up u
        cross join lateral (select x.parent_id from job x where x.id = u.id offset 0) j
      )
      select u.id from up u intersect select unnest(selected));
  end if;
  cancelled := _subtree_ids(array(select unnest(selected) except select unnest(kept)));
  if not dry_run then
    perform _cancel_locked(cancelled);
  end if;
  return query
  select unnest(cancelled), 'cancelled' union all select unnest(kept), 'has children';
end
$$;
