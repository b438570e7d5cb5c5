-- _lock_dead_trees: extends locked dead jobs and dead letters to their whole trees and returns
-- sorted ids. Omits trees that cannot be redriven completely.
--
-- Locks:  rows of dead_job and job, skipping those that another transaction has locked.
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
  locked := array(select d.id from dead_job d where d.id = any (members) for update skip locked)
    || array(
      select j.id from job j
      where j.id = any (members) and j.lease_until is null
      for update skip locked);
  return array(
    select unnest(locked)
    except
    select unnest(_dead_tree_ids(
      array(select unnest(members) except select unnest(locked)), orphans => true))
    order by 1);
end
$$;
