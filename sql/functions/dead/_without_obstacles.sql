-- _without_obstacles: removes the members that cannot return from the trees of a redrive, unless
-- the caller has selected them.
--
-- Notes:  The dead jobs below such a dead job are removed too, because they need their parent.
create or replace function _without_obstacles(members bigint[], selected bigint[])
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
    with recursive omitted (id) as (
      select m.id
      from (select unnest(members) except select unnest(selected) offset 0) m (id)
      where _redrive_obstacle(m.id) is not null
      union
      select d.id
      from omitted o
      cross join lateral (select x.on_id from link x where x.job_id = o.id and x.child offset 0) l
      cross join lateral (select x.id from dead_job x where x.id = l.on_id offset 0) d
    )
    select unnest(members) except select o.id from omitted o order by 1);
end
$$;
