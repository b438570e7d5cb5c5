-- _purge_dead_jobs: deletes up to n dead jobs older than their own or their queue's keep_dead, and
-- returns their number.
--
-- Locks:  as the functions that it calls, which skip locked rows.
-- Notes:  A dead job that blocks its group is never purged. A dropped queue has no groups, so
--         up to n of its dead jobs are unblocked first.
create or replace function _purge_dead_jobs(target queue, n integer)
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
  clock constant timestamptz := _now();
  cutoff constant timestamptz := case when target.keep_dead < _longest_duration()
    then clock - target.keep_dead else '-infinity' end;
  purged bigint := 0::bigint;
begin
  if not target.current then
    perform _unblock_dead_jobs(target.id, least(n, (_budget_left('dead')).n));
  end if;
  if exists (select from dead_purge p where p.queue_id = target.id and p.purge_at < clock) then
    purged := _purge_by_own_retention(target.id, least(n, (_budget_left('dead')).n));
  end if;
  purged := purged + _purge_by_queue_retention(
    target.id, cutoff, least(n - purged, (_budget_left('dead')).n)::integer);
  if exists (select from dead_scan s where s.queue_id = target.id) then
    purged := purged + _recheck_dead_jobs(
      target.id, cutoff, least(n - purged, (_budget_left('dead')).n)::integer);
  end if;
  return purged;
end
$$;
