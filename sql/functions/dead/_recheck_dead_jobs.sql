-- _recheck_dead_jobs: examines up to n jobs in the finite ranges of dead_scan, deletes those
-- without their own keep_dead, and returns their number.
--
-- Locks:  the rows of dead_scan (SKIP LOCKED); as _purge_dead_range.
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
  clock timestamptz;
  queue_position timestamptz;
  scan record;
  examined bigint;
  last_at timestamptz;
  deleted bigint;
  purged bigint := 0::bigint;
begin
  for scan in
    select s.ctid, s.dead_after, s.dead_until,
      -- A transaction that was open when the row was written can still commit a job in the range.
      -- Its id is lower than the row's xmin; see _add_dead_scan.
      s.waits and age(s.xmin) <= age(pg_snapshot_xmin(pg_current_snapshot())::xid)
        as has_older_transaction
    from dead_scan s
    where s.queue_id = queue_id
    order by s.dead_until
    limit least(n, 100)
  loop
    exit when n <= 0;

    -- 1. Skip a row that must stay as it is, or that another sweep has locked.
    if scan.dead_until = 'infinity' then
      -- This row is the queue's position. It is deleted once no job is left before it, or if the
      -- clock was set back before it.
      continue when scan.dead_after < _now() and exists (
        select from dead_job d where d.queue_id = queue_id and d.dead_at <= scan.dead_after);
    else
      continue when scan.has_older_transaction;
    end if;
    perform from dead_scan s where s.ctid = scan.ctid for update skip locked;
    continue when not found;

    -- 2. Purge the part of the range that lies before the queue's position.
    -- _purge_by_queue_retention reads everything after the position.
    clock := _now();
    queue_position := (select s.dead_after from _dead_scan_start(queue_id, clock) s);
    if scan.dead_until < 'infinity' and scan.dead_after < queue_position then
      scan.dead_until := least(scan.dead_until, queue_position);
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
        -- These jobs are not all due, because keep_dead was raised. The range stays until they are.
        exit when last_at >= cutoff;
        deleted := (_purge_dead_range(queue_id, scan.dead_after, last_at, n)).purged;
        purged := purged + deleted;
        n := n - examined::integer;
        -- The jobs that were examined but not deleted also count against the budget.
        perform _spend_budget('dead', greatest(examined - deleted, 0));
        -- The range stays while it has a job to delete, such as one that was locked.
        continue when exists (
          select from dead_job d
          where d.queue_id = queue_id
            and d.dead_at > scan.dead_after and d.dead_at <= last_at
            and not d.blocks
            and _own_keep_dead(d.id, d.redrives) is null);
        -- The limit ended the scan inside the range, so the next call continues from there.
        if n = 0 and last_at < scan.dead_until then
          update dead_scan s set dead_after = last_at, waits = false where s.ctid = scan.ctid;
          exit;
        end if;
      end if;
    end if;

    -- 3. Delete the row, which no sweep needs any more.
    delete from dead_scan s where s.ctid = scan.ctid;
  end loop;
  return purged;
end
$$;
