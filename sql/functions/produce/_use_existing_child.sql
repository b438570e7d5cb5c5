-- _use_existing_child: handles a child of a tree whose external id or dedup key names another job.
-- The parent depends on a live job, and gets the result of a done one. new_root_id is the root that
-- the caller has inserted, or null if it has replaced one.
--
-- Locks:  as _require_live_jobs, _link_dependencies and _add_ended_children.
-- Raises: JQ004 if the job has failed, or if a cycle could arise.
create or replace function _use_existing_child(parent_id bigint, job_id bigint, new_root_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  parent_tree constant bigint := (
    select coalesce(j.tree_id, j.id) from job j where j.id = parent_id);
  matched record;
  clock timestamptz;
begin
  -- The job may be a sibling, or a dependency of the parent.
  if exists (select from link l where l.job_id = parent_id and -l.on_id = -job_id) then
    return;
  end if;
  -- Wait for a transaction that is ending the job. The block always rolls back, so that it keeps no
  -- transaction id, and the advisory lock must therefore be taken outside it.
  perform pg_advisory_xact_lock_shared(_link_lock_key());
  begin
    perform _require_live_jobs(array[job_id]);
    raise exception 'roll back the block' using errcode = 'JQ003';
  exception when sqlstate 'JQ003' then
    null;
  end;
  select coalesce(j.tree_id, j.id) as tree, _is_dead_letter(j.payload) as is_letter into matched
  from job j where j.id = job_id;
  clock := _now();

  if found and matched.is_letter is not true then
    -- The children of a newer tree may depend on this one; see _add_dependencies. A new tree is
    -- exempt, because a concurrent producer can commit a job with a higher id than its root.
    if matched.tree > parent_tree and parent_tree is distinct from new_root_id
      or _waits_for_job(job_id, parent_id)
    then
      raise exception 'a duplicate child could create a dependency cycle'
        using errcode = 'JQ004',
          detail = format('%s: job %s cannot depend on job %s', _tree_node(), parent_id, job_id),
          hint = 'Give the child another key or external id, or enqueue it when that job is done.';
    end if;
    perform _link_dependencies(array[parent_id], array[job_id]);
  elsif _has_succeeded(job_id) then
    perform _add_ended_children(array[parent_id],
      jsonb_build_array(jsonb_build_object('outcome', 'acked')
        || case when d.result is null then '{}' else jsonb_build_object('result', d.result) end))
    from done_job d where d.id = job_id;
  elsif exists (select from _stored_job(job_id, clock)) then
    -- The job is dead or cancelled, or is the dead letter that has taken over an external id.
    raise exception 'a child is a duplicate of a dead or cancelled job'
      using errcode = 'JQ004',
        detail = format('%s: job %s', _tree_node(), job_id),
        hint = 'Its parent would run without it. Redrive or discard the job that has failed.';
  end if;
end
$$;
