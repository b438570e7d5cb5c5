-- _ids_to_lock: returns the live jobs, and optionally their descendants, in the order of
-- _subtree_ids.
create or replace function _ids_to_lock(ids bigint[], descendants boolean)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return case when descendants then _subtree_ids(ids) else array(
    select j.id
    from job j
    where j.id = any (ids)
    order by case when j.turn = _turn_parked_dependency() then -j.id end nulls first, j.id)
  end;
end
$$;
