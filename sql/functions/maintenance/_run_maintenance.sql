-- _run_maintenance: runs the steps of _maintain_queue, and returns whether work is left.
--
-- Locks:  as _try_sweep_lock, _sweep_batch and _fire_due_schedules.
-- Raises: nothing. A step that fails, or waits 100 ms for a lock, is rolled back and the claim
--         continues. Leases are still recovered if possible. The session gets a warning and skips
--         maintenance for a second; sweep raises the error itself.
-- Notes:  Unless the lanes are idle and there is nothing else to sweep:
--         1. Advance the watermarks, because the sweep scans below them. Stop if a head is still
--            within a run of expired jobs.
--         2. Stop unless sweep_due is true or a lane is due.
--         3. Sweep the queue and fire its schedules, within the budget of _open_claim_budget.
--         This order lets the first claim after any pause recover an expired lease.
--         Above READ COMMITTED nothing is done, because a watermark could pass jobs that the
--         snapshot does not see. Such callers depend on other claims or on sweep.
create or replace function _run_maintenance(queue_id bigint, sweep_due boolean, lanes_idle boolean)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set lock_timeout = '100 ms'
as $$
declare
  clock constant timestamptz := _now();
  until constant double precision := date_part('epoch', clock) + 0.05;
  failed_at constant text := _setting_name(concat('failed_', queue_id));
  unfinished boolean := false;
  failure text;
begin
  if coalesce(current_setting(_setting_name('timeline'), true), '') = '' then
    perform _handle_failover();
  end if;
  -- test point: maintenance isolation check
  if current_setting('transaction_isolation') <> 'read committed'
    or until - nullif(current_setting(failed_at, true), '')::double precision between 0 and 1
  then
    return false;
  end if;
  begin
    if lanes_idle and _nothing_to_sweep(queue_id, clock) then
      perform _record_expiry_check(queue_id, clock);
      return false;
    end if;
  exception when others then
    failure := sqlerrm;
  end;
  begin
    perform _advance_watermarks(queue_id);
    if _head_is_behind() then
      return true;
    end if;
  exception when others then
    failure := sqlerrm;
  end;
  if (sweep_due or exists (
      select
      from lane l
      cross join _watermark(l.id) m
      where l.id between _first_lane(queue_id) and _last_lane(queue_id)
        and (m.tail, m.tail_id) < (m.head, m.head_id)
        and not m.sweep_at between clock and clock + interval '1 hour'))
    and _try_sweep_lock(queue_id, floor(until))
  then
    perform _open_claim_budget();
    begin
      unfinished := _sweep_batch(queue_id, 1000);
    exception when others then
      failure := sqlerrm;
      begin
        perform _sweep_lanes(queue_id, 1000);
      exception when others then
        null;
      end;
    end;
    begin
      if (_fire_due_schedules(100, queue_id)).unfinished then
        unfinished := true;
      end if;
    exception when others then
      failure := sqlerrm;
    end;
  end if;
  if failure is not null then
    perform set_config(failed_at, until::text, false);
    raise warning 'queue maintenance failed: %', failure
      using errcode = 'JQ004', hint = 'Call sweep() to see the whole error.';
  end if;
  return unfinished;
end
$$;
