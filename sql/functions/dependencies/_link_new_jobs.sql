-- _link_new_jobs: sets the parent, dependencies and on_dead of newly inserted jobs.
--
-- Locks:  as _attach_children and _add_dependencies; the parent of a first declared child.
-- Raises: as _attach_children and _add_dependencies; JQ004 if a replaced job would gain a parent;
--         JQ003 if the parent is a dead letter that is not running.
-- Notes:  A replaced job keeps its parent and its dependents. Its own dependencies are replaced.
create or replace function _link_new_jobs(
  ids bigint[],
  parent_id bigint,
  depends_on bigint[],
  on_dead text,
  replaced job default null
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  if replaced.linked then
    delete from link l where l.job_id = replaced.id;
  end if;
  if _link_new_jobs.parent_id is not null and replaced.id > 0 and replaced.parent_id is null then
    raise exception 'a job that is replaced cannot become a child'
      using errcode = 'JQ004',
        detail = concat_ws(': ', _tree_node(),
          format('job %s, parent %s', replaced.id, _link_new_jobs.parent_id)),
        hint = 'Its existing dependents could form a cycle. Cancel the job first.';
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, _link_new_jobs.on_dead) > 0 then
    update job j
    set linked = replaced.linked,
      children = case when replaced.linked then 0 end,
      parent_id = replaced.parent_id,
      tree_id = replaced.tree_id,
      on_dead = _link_new_jobs.on_dead
    where j.id = any (ids);
  end if;
  if _link_new_jobs.parent_id is not null and replaced.parent_id is null then
    -- The replayed job would not get these children. A handler of the dead letter may add its own.
    perform from job j
    where j.id = _link_new_jobs.parent_id
      and case when j.lease_until is null and coalesce(_tree_node(), 'tree') = 'tree'
        then _is_dead_letter(j.payload) end;
    if found then
      raise exception 'parent_id is a dead letter'
        using errcode = 'JQ003',
          detail = concat_ws(': ', _tree_node(), format('job %s', _link_new_jobs.parent_id)),
          hint = 'The job has died. Replay it with redrive_queue, and add the children to it then.';
    end if;
    perform _attach_children(ids, _link_new_jobs.parent_id);
    -- The children of a new tree, or of a job that was never claimed, are declared; see table job.
    update job j
    set on_dead = 'declared'
    where j.id = _link_new_jobs.parent_id and j.on_dead is null
      and (j.token = 0 or _tree_node() <> 'tree');
  end if;
  if cardinality(depends_on) > 0 then
    -- A producer that repeats its calls gets a done job for that job's external id. The test for a
    -- live job spares most dependencies the search of history.
    depends_on := array(
      select u.id from unnest(depends_on) u (id)
      where case when exists (select from job j where j.id = u.id offset 0) then true
        else not _has_succeeded(u.id) end);
  end if;
  if cardinality(depends_on) > 0 then
    perform _add_dependencies(ids, depends_on);
  end if;
end
$$;
