-- _cancelled_with: returns the children that were cancelled with the given jobs and have not
-- returned, in id order.
create or replace function _cancelled_with(ids bigint[])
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
  return array(
    select l.on_id
    from unnest(ids) u (id), lateral (
      select x.on_id from link x where x.job_id = u.id and x.error = _with_parent_mark() offset 0) l
    order by l.on_id);
end
$$;
