-- _preview_dependents: returns the outcomes that the jobs which on_dead has cancelled would have if
-- the given jobs returned. It lists one batch.
--
-- Notes:  The outcome is null for a job that has another failed prerequisite.
create or replace function _preview_dependents(returned bigint[])
returns table (job_id bigint, outcome text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- A restore can be given both a job and its dependent.
  dependents constant bigint[] := array(
    select d.id from unnest(_cancelled_dependents(returned, _unpark_batch())) d (id)
    where d.id <> all (returned));
begin
  return query
  with recursive blocked (id) as (
    select u.id from unnest(dependents) u (id)
    where exists (
      select from link l
      where l.job_id = u.id and l.outcome <> 'acked' and l.on_id <> all (returned || dependents)
        and (not l.child or exists (
          select from done_job x where x.id = u.id and x.restore_data ? 'on_dead' offset 0))
      offset 0)
    union
    select unnest(_cancelled_for(array[b.id])) from blocked b where b.id = any (dependents)
  )
  select u.id, case when u.id not in (select b.id from blocked b)
    then coalesce(_restore_obstacle(d.ended, returned), 'restored') end
  from unnest(dependents) u (id),
    lateral (select x from done_job x where x.id = u.id limit 1) d (ended);
end
$$;
