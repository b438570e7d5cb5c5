-- _start_dead_retention: makes sweeps apply keep_dead to jobs that died earlier and have just been
-- imported or unblocked.
--
-- Locks:  none. The caller has inserted or locked the dead jobs.
-- Notes:  The range is added even if no sweep has passed it, because one may be doing so.
create or replace function _start_dead_retention(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _schedule_dead_purges(ids);
  perform _add_dead_scan(
    d.queue_id, min(d.dead_at) - interval '1 microsecond', max(d.dead_at), waits => false)
  from (select x.queue_id, x.dead_at from dead_job x where x.id = any (ids) offset 0) d
  where isfinite(d.dead_at)
  group by d.queue_id;
end
$$;
