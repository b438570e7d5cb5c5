-- _schedule_dead_purges: records when those of the given dead jobs that have their own keep_dead
-- are deleted.
--
-- Locks:  none. The caller has inserted or locked the dead jobs.
-- Raises: nothing.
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
    select x.id, x.redrives, x.queue_id, x.dead_at, x.blocks,
      _own_keep_dead(x.id, x.redrives) as keep_dead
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
