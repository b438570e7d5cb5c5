-- _restore_links: reconnects redriven jobs to their parents, dependents and prerequisites.
--
-- Locks:  as _rejoin_absent_parent, _attach_children, _flag_linked and _unpark_dependents.
-- Raises: JQ003 if the parent of a job has ended.
-- Notes:  A dependent that was held because one of these jobs died waits for it again.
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
  update link l
  set outcome = null, error = null
  where l.on_id = any (ids) and l.on_id > 0 and not l.child;
  perform _unpark_dependents(ids);
  for parent, children in
    select j.parent_id, array_agg(j.id order by j.id)
    from job j
    where j.id = any (ids) and j.parent_id is not null
    group by j.parent_id
    order by j.parent_id
  loop
    continue when _rejoin_absent_parent(children, parent);
    delete from link l
    where l.job_id = parent and -l.on_id = any (array(select -c from unnest(children) c));
    perform _attach_children(children, parent);
  end loop;
  perform _flag_linked(ids);
  perform _park_dependents(array(
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0));
end
$$;
