-- _purge_by_queue_retention: examines up to n jobs that died before `cutoff`, deletes those without
-- their own keep_dead, and returns their number.
--
-- Locks:  the rows of dead_job and dead_scan (SKIP LOCKED); as _delete_dead_jobs.
-- Notes:  The queue's position in dead_scan moves past the other jobs, which count against the
--         budget. A job in the passed range may be locked or uncommitted, so _recheck_dead_jobs
--         reads the range once more.
create or replace function _purge_by_queue_retention(queue_id bigint, cutoff timestamptz, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  start constant timestamptz := (select s.dead_after from _dead_scan_start(queue_id, clock) s);
  ids bigint[];
  kept bigint[];
  last_at timestamptz;
  step record;
begin
  select array_agg(d.id), max(d.dead_at),
    array_agg(d.id) filter (where _own_keep_dead(d.id, d.redrives) is not null)
  into ids, last_at, kept
  from (
    select x.id, x.dead_at, x.redrives
    from dead_job x
    where x.queue_id = queue_id and x.dead_at > start and x.dead_at < cutoff and not x.blocks
    order by x.dead_at
    limit n
    for update skip locked
  ) d;
  if kept is null then
    return _delete_dead_jobs(ids);
  end if;

  step := _purge_dead_range(queue_id, start, last_at, n);
  perform _spend_budget('dead', cardinality(kept));
  if step.complete then
    delete from dead_scan s
    where s.ctid = any (array(
      select x.ctid from dead_scan x
      where x.queue_id = queue_id and x.dead_until = 'infinity'
      for update skip locked));
    perform _add_dead_scan(queue_id, last_at, 'infinity', waits => false);
    perform _add_dead_scan(queue_id, start, last_at, waits => true);
  end if;
  return step.purged;
end
$$;
