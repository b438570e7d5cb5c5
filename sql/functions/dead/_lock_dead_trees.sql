-- _lock_dead_trees: dead jobs of a queue that are locked already, with their families, ascending;
-- without those that cannot come back whole.
--
-- Locks:  the dead rows, skipping those that others hold: they are redriving the same tree.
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
  family constant bigint[] := _dead_tree_ids(ids, orphans => false);
  locked bigint[];
begin
  if family = ids then
    return ids;
  end if;
  locked := array(
    select d.id from dead_job d where d.id = any (family) order by d.id for update skip locked);
  return array(
    select d.id
    from dead_job d
    where d.id = any (locked)
      and coalesce(d.tree_id, d.id) <> all (array(
        select coalesce(x.tree_id, x.id)
        from dead_job x
        where x.id = any (array(select unnest(family) except select unnest(locked)))))
    order by d.id);
end
$$;

comment on function _lock_dead_trees is 'Dead jobs with their families, if all can be had. Private.';
