-- _recheck_dead_jobs: examines up to n jobs in the finite ranges of dead_scan, deletes those
-- without their own keep_dead, and returns their number.
--
-- Locks:  the rows of dead_scan (SKIP LOCKED); as _purge_dead_range.
-- Raises: nothing.
-- Notes:  A range stays until no such job is left in it. It also stays while it ends after
--         `cutoff`, which happens when keep_dead is raised. The queue's position is deleted with
--         the last job before it, or if the clock was set back before it.
create or replace function _recheck_dead_jobs(queue_id bigint, cutoff timestamptz, n integer)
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
  start timestamptz;
  scan record;
  examined bigint;
  last_at timestamptz;
  deleted bigint;
  purged bigint := 0::bigint;
begin
  for scan in
    select s.ctid, s.dead_after, s.dead_until,
      s.waits and age(s.xmin) <= age(pg_snapshot_xmin(pg_current_snapshot())::xid) as waiting
    from dead_scan s
    where s.queue_id = queue_id
    order by s.dead_until
    limit least(n, 100)
  loop
    exit when n <= 0;
    if scan.dead_until = 'infinity' then
      continue when scan.dead_after < _now() and exists (
        select from dead_job d where d.queue_id = queue_id and d.dead_at <= scan.dead_after);
    else
      continue when scan.waiting;
    end if;
    perform from dead_scan s where s.ctid = scan.ctid for update skip locked;
    continue when not found;

    start := (select s.dead_after from _dead_scan_start(queue_id, _now()) s);
    if scan.dead_until < 'infinity' and scan.dead_after < start then
      scan.dead_until := least(scan.dead_until, start);
      select count(*), max(d.dead_at) into examined, last_at
      from (
        select x.dead_at
        from dead_job x
        where x.queue_id = queue_id
          and x.dead_at > scan.dead_after and x.dead_at <= scan.dead_until
          and not x.blocks
        order by x.dead_at
        limit n
      ) d;
      if examined > 0 then
        exit when last_at >= cutoff;
        deleted := (_purge_dead_range(queue_id, scan.dead_after, last_at, n)).purged;
        purged := purged + deleted;
        n := n - examined::integer;
        perform _spend_budget('dead', greatest(examined - deleted, 0));
        continue when exists (
          select from dead_job d
          where d.queue_id = queue_id
            and d.dead_at > scan.dead_after and d.dead_at <= last_at
            and not d.blocks
            and _own_keep_dead(d.id, d.redrives) is null);
        if n = 0 and last_at < scan.dead_until then
          update dead_scan s set dead_after = last_at, waits = false where s.ctid = scan.ctid;
          exit;
        end if;
      end if;
    end if;
    delete from dead_scan s where s.ctid = scan.ctid;
  end loop;
  return purged;
end
$$;
