-- _subtree_ids: returns the jobs and all their live descendants, in lock order.
--
-- Notes:  Jobs parked on a dependency come last, highest id first, because a transaction that ends
--         a child locks its parent next. All other jobs are in ascending id order.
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
