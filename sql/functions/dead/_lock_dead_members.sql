-- _lock_dead_members: locks those of the given dead jobs and dead letters that exist and are not
-- claimed, and returns their sorted ids.
--
-- Locks:  rows of dead_job and then rows of job, each in id order.
create or replace function _lock_dead_members(ids bigint[])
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
  locked bigint[] := array(
    select d.id from dead_job d where d.id = any (ids) order by d.id for update);
begin
  locked := locked || array(
    select j.id from job j
    where j.id = any (ids) and j.lease_until is null
    order by j.id
    for update);
  return array(select unnest(locked) order by 1);
end
$$;
