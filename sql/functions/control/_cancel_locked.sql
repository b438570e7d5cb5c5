-- _cancel_locked: cancels jobs that the caller has locked, and returns the count. The ids must
-- include all live descendants.
--
-- Locks:  as _finish_jobs.
create or replace function _cancel_locked(ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ended job[];
begin
  perform _notify_running(ids);
  with removed as (
    delete from job j where j.id = any (ids) returning j
  )
  select array_agg(r.j) into ended from removed r;
  if ended is null then
    return 0::bigint;
  end if;
  perform _finish_jobs(ended, 'cancelled');
  return cardinality(ended)::bigint;
end
$$;
