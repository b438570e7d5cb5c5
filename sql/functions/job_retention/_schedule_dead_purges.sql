-- _schedule_dead_purges: records when those of the given dead jobs that have their own keep_dead,
-- or have expired, are deleted.
--
-- Locks:  none. The caller has inserted or locked the dead jobs.
-- Notes:  The queue's keep_dead can change, so _purge_by_own_retention tests it for an expired job.
create or replace function _schedule_dead_purges(ids bigint[])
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
  insert into dead_purge (job_id, redrives, queue_id, purge_at)
  select d.id, d.redrives, d.queue_id, d.dead_at + d.keep_dead
  from (
    select x.id, coalesce(x.redrives, 0) as redrives, x.queue_id, x.dead_at, x.blocks,
      coalesce(_own_keep_dead(x.id, x.redrives), case
        when x.reason = 'expired' or x.reason = 'parent died' and _died_of_expiry(x.id)
        then _keep_unwanted() end) as keep_dead
    from dead_job x
    where x.id = any (ids)
    offset 0
  ) d
  where d.keep_dead < _longest_duration()
    and not d.blocks
    and not exists (
      select from dead_purge p where (p.job_id, p.redrives) = (d.id, d.redrives) offset 0);
end
$$;
