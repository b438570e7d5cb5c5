-- _subtree_ids: jobs and all their live descendants, in the order in which to lock them.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Those that wait come last, the youngest first: whoever ends a child goes on from there to
--         its parent. All others by their ids, as everywhere.
create or replace function _subtree_ids(ids bigint[])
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
begin
  return array(
    with recursive tree (id) as (
      select u.id from unnest(ids) u (id)
      union
      select l.on_id
      from tree t
      cross join lateral (
        select x.on_id from link x where x.job_id = t.id and x.child and x.outcome is null offset 0
      ) l
    )
    select j.id
    from tree t
    cross join lateral (select x.id, x.turn from job x where x.id = t.id offset 0) j
    order by case when j.turn = _turn_parked_dependency() then -j.id end nulls first, j.id);
end
$$;

comment on function _subtree_ids is 'Jobs and their live descendants. Private.';
