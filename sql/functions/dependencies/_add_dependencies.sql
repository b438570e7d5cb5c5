-- _add_dependencies: makes newly inserted jobs wait for the jobs in depends_on.
--
-- Locks:  as _require_live_jobs and _link_dependencies.
-- Raises: JQ003 if a dependency is not a live job or is a dead letter; JQ004 if a cycle could
--         arise.
create or replace function _add_dependencies(ids bigint[], depends_on bigint[])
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
declare
  dependencies constant bigint[] := _require_live_jobs(depends_on);
  wrong record;
  letter_id bigint;
begin
  -- A parent waits for its children and can gain more at any time. To rule out cycles even between
  -- concurrent transactions, a job may depend only on jobs of older trees and on its older
  -- siblings.
  select j.id, o.id as on_id into wrong
  from job j
  cross join lateral (select x.* from job x where x.id = any (dependencies) offset 0) o
  where j.id = any (ids)
    and coalesce(o.tree_id, o.id) >= coalesce(j.tree_id, j.id)
    and (o.parent_id = j.parent_id and o.id < j.id) is not true
  limit 1;
  if found then
    raise exception 'depends_on could create a dependency cycle'
      using errcode = 'JQ004',
        detail = concat_ws(': ', _tree_node(),
          format('job %s cannot depend on job %s', wrong.id, wrong.on_id)),
        hint = 'A child may depend only on older siblings and on jobs of older trees.';
  end if;
  -- A producer gets the id of a dead letter when it reuses the external id of a job that has died.
  -- The replay ends the dead letter, so its dependents would run before the replayed job.
  select j.id into letter_id
  from job j where j.id = any (dependencies) and _is_dead_letter(j.payload);
  if found then
    raise exception 'depends_on contains a dead letter'
      using errcode = 'JQ003',
        detail = concat_ws(': ', _tree_node(), format('job %s', letter_id)),
        hint = 'The job has died. Replay it with redrive_queue, and depend on the replayed job.';
  end if;
  perform _link_dependencies(ids, dependencies);
end
$$;
