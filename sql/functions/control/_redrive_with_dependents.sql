-- _redrive_with_dependents: redrives or replays a batch as _change_dead_batch does, and restores
-- the jobs that on_dead has cancelled because of its jobs.
--
-- Locks:  the history rows, in id order; as _lock_dead_members; the live parents of all these jobs,
--         as _lock_jobs; as _change_dead_batch and restore_job. None in a dry run.
-- Raises: as _change_dead_batch.
-- Notes:  The outcome is null for a dependent that stays cancelled because none of its
--         prerequisites has returned, such as a job behind a duplicate.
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
  -- Parallel to members. The links of a dead letter's job remain under the id of that job.
  member_jobs constant bigint[] := array(
    select coalesce(_job_of_letter(u.id), u.id) from unnest(members) u (id));
  dependents bigint[];
  returned bigint[];
begin
  -- 1. Lock the rows for both of the following steps now, to keep the lock order.
  if not dry_run then
    dependents := _cancelled_dependents(member_jobs);
    perform from done_job d where d.id = any (dependents) order by d.id for update;
    perform _lock_dead_members(members);
    perform _lock_jobs(
      array(select _linked_parent(u.id) from unnest(member_jobs || dependents) u (id)),
      descendants => false);
  end if;

  -- 2. Redrive or replay the batch, and collect the jobs that have returned.
  for job_id, outcome in select * from _change_dead_batch(action, filter, ids, dry_run) loop
    if outcome in ('redriven', 'replayed') then
      returned := array_append(returned, member_jobs[array_position(members, job_id)]);
    end if;
    return next;
  end loop;

  -- 3. Restore their dependents. The nearest come first, so a restored job counts as a live
  -- prerequisite of the later ones. A dry run reports at most 1,000.
  foreach job_id in array _cancelled_dependents(returned, case when dry_run then 1000 end) loop
    select case
      -- restore_job would raise an error for a dropped queue or an ended parent.
      when not exists (select from queue q where q.id = d.queue_id and q.current offset 0)
        then 'queue dropped'
      -- The parent's link is gone, or the parent is dead and does not return with this batch.
      when d.parent_id is not null and _linked_parent(d.id) is null
        or d.parent_id <> all (returned)
          and exists (select from dead_job p where p.id = d.parent_id offset 0)
        then 'parent ended'
      -- A dry run does not examine dedup keys.
      when dry_run then case when _is_superseded(d.id) then 'duplicate' else 'restored' end
      -- Restore the job only if one of its prerequisites is live.
      when exists (
        select from link l, lateral (select from job j where j.id = l.on_id offset 0) p
        where l.job_id = d.id)
        then replace(restore_job(d.id), 'suspended', 'restored')
    end
    into outcome
    from done_job d where d.id = job_id;
    return next;
  end loop;
end
$$;
