-- _maintain_queue: runs the bounded maintenance of one queue during a claim.
--
-- Locks:  tries an advisory lock on (queue, second), held until the transaction ends. One caller
--         sweeps at a time, and a long transaction blocks sweeps only for that second.
-- Raises: nothing. A step that fails, or waits 100 ms for a lock, is rolled back and the claim
--         continues. Leases are still recovered if possible. The session gets a warning and skips
--         maintenance for a second; sweep raises the error itself.
-- Notes:  Each session calls this at most every 50 ms per queue (_next_maintenance_at).
--         1. Advance the watermarks, because the sweep scans below them.
--         2. Stop unless a new second has begun, a lane is due, or expired jobs are left over.
--         3. Park a group backlog that stalls the head, since it would hide expired leases.
--         4. Sweep the queue and fire its schedules.
--         5. Restart the 50 ms, so that a single consumer can work between long sweeps.
--         This order lets the first claim after any pause recover an expired lease. For an idle
--         queue the steps cost a few index probes and write nothing.
--         Above READ COMMITTED nothing is done, because a watermark could pass jobs that the
--         snapshot does not see. Such callers depend on other claims or on sweep.
create or replace function _maintain_queue(queue_id bigint)
returns void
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
  before constant double precision := _next_maintenance_at(queue_id);
  until constant double precision := date_part('epoch', clock) + 0.05;
  next_at_setting constant text := concat('pgq_sql.tended_', 'queue'::regclass::oid, '_', queue_id);
  failed_at constant text := _setting_name(concat('failed_', queue_id));
  target queue;
  failure text;
begin
  if coalesce(current_setting(_setting_name('timeline'), true), '') = '' then
    perform _handle_failover();
  end if;
  perform set_config(next_at_setting, until::text, false);
  -- test point: maintenance isolation check
  if current_setting('transaction_isolation') <> 'read committed'
    or until - nullif(current_setting(failed_at, true), '')::double precision between 0 and 1
  then
    return;
  end if;
  begin
    perform _advance_watermarks(queue_id);
  exception when others then
    failure := sqlerrm;
  end;
  if (floor(before) <> floor(until) or _expiry_cursor(1) < until - 5 or exists (
      select
      from lane l
      cross join _watermark(l.id) m
      where l.id between _first_lane(_maintain_queue.queue_id)
        and _last_lane(_maintain_queue.queue_id)
        and (m.tail, m.tail_id) < (m.head, m.head_id)
        and not m.sweep_at between clock and clock + interval '1 hour'))
    and pg_try_advisory_xact_lock(
      hashfloat8extended(floor(until), queue_id # ('mark'::regclass::bigint << 31)))
  then
    begin
      if _head_is_stalled(queue_id, clock) then
        select * into target from queue q where q.id = _maintain_queue.queue_id and q.current;
        perform _park_group_backlog(target, 100);
      end if;
      -- test point: maintenance sweep
      perform _sweep_queue(queue_id, 1000);
    exception when others then
      failure := sqlerrm;
      begin
        perform _sweep_lanes(queue_id, 1000);
      exception when others then
        null;
      end;
    end;
    begin
      perform _fire_schedules(100, queue_id);
    exception when others then
      failure := sqlerrm;
    end;
    perform set_config(next_at_setting, (date_part('epoch', _now()) + 0.05)::text, false);
  end if;
  if failure is not null then
    perform set_config(failed_at, until::text, false);
    raise warning 'queue maintenance failed: %', failure
      using errcode = 'JQ004', hint = 'Call sweep() to see the whole error.';
  end if;
end
$$;
