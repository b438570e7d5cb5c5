-- _dead_tree_ids: returns the given dead jobs and the dead members of their trees. Each tree starts
-- at the highest dead ancestor.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  If orphans is true, the given ids come first. Otherwise the ids are sorted, and a tree is
--         omitted if its top job has a parent that no longer exists.
create or replace function _dead_tree_ids(ids bigint[], orphans boolean)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  members bigint[];
begin
  if not exists (
    select from dead_job d where d.id = any (ids) and num_nonnulls(d.linked, d.parent_id) > 0)
  then
    return ids;
  end if;
  members := array(
    with recursive up (id, parent_id) as (
      select d.id, d.parent_id from dead_job d where d.id = any (ids)
      union
      select d.id, d.parent_id
      from up u
      cross join lateral (
        select x.id, x.parent_id from dead_job x where x.id = u.parent_id offset 0
      ) d
    ), down (id) as (
      select u.id
      from up u
      where not exists (select from dead_job d where d.id = u.parent_id offset 0)
        and (orphans or u.parent_id is null
          or exists (select from job j where j.id = u.parent_id offset 0))
      union
      select d.id
      from down t
      cross join lateral (
        select x.on_id from link x where x.job_id = t.id and x.child offset 0
      ) l
      cross join lateral (select x.id from dead_job x where x.id = l.on_id offset 0) d
    )
    select d.id from down d order by d.id);
  return case when orphans then ids || array(select unnest(members) except select unnest(ids))
    else members end;
end
$$;
