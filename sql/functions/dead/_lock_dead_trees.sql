-- _lock_dead_trees: extends locked dead jobs to their whole trees and returns sorted ids. Omits
-- trees that cannot be redriven completely.
--
-- Locks:  rows of dead_job, skipping those that a concurrent redrive has locked.
-- Raises: nothing.
create or replace function _lock_dead_trees(ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  members constant bigint[] := _dead_tree_ids(ids, orphans => false);
  locked bigint[];
begin
  if members = ids then
    return ids;
  end if;
  locked := array(
    select d.id from dead_job d where d.id = any (members) order by d.id for update skip locked);
  return array(
    select d.id
    from dead_job d
    where d.id = any (locked)
      and coalesce(d.tree_id, d.id) <> all (array(
        select coalesce(x.tree_id, x.id)
        from dead_job x
        where x.id = any (array(select unnest(members) except select unnest(locked)))))
    order by d.id);
end
$$;
