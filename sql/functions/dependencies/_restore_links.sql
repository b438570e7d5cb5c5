-- _restore_links: reconnects redriven jobs to their parents, dependents and prerequisites.
--
-- Locks:  as _rejoin_absent_parent, _attach_children, _flag_linked and _unpark_dependents.
-- Raises: JQ003 if the parent of a job has ended.
-- Notes:  A dependent that was held because one of these jobs died waits for it again. If
--         restore_job has held it and it has another failed prerequisite, it stays held, because a
--         claim would cancel it again. So does a parent until all the children that were cancelled
--         with it have returned.
create or replace function _restore_links(ids bigint[])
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
  parent bigint;
  children bigint[];
begin
  delete from link l where l.on_id = any (ids) and l.job_id = _tombstone();
  -- The empty error shows _cancel_older_holder that the dependency has failed and returned.
  update link l
  set outcome = null, error = case when l.outcome is not null then '' end
  where l.on_id = any (ids) and l.on_id > 0 and not l.child;
  update job j
  set waits_for = coalesce((
    select l.on_id from link l
    where l.job_id = j.id and l.outcome <> 'acked' and l.on_id <> all (ids)
      and (l.error = _with_parent_mark()
        or coalesce(j.on_dead in ('cancel', 'declared'), not l.child))
    limit 1), j.waits_for)
  where j.id = any (array(
    select x.id
    from job x
    where x.id = any (array(select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0))
      and x.waits_for = any (ids)
      and _is_parked(x.turn) is not true
    for no key update skip locked));
  perform _unpark_dependents(ids);
  for parent, children in
    select j.parent_id, array_agg(j.id order by j.id)
    from job j
    where j.id = any (ids) and j.parent_id is not null
    group by j.parent_id
    order by j.parent_id
  loop
    continue when _rejoin_absent_parent(children, parent);
    -- IS TRUE prevents a scan of link_of, which would read the links of all the parent's children.
    delete from link l
    where l.on_id = any (children) and l.on_id > 0 and (l.job_id = parent) is true;
    perform _attach_children(children, parent);
  end loop;
  perform _flag_linked(ids);
  perform _park_dependents(array(
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0));
end
$$;
