-- _maintain_queue: the housekeeping that claims do: new marks every 50 ms, and sweeps, bounded, once a
-- second, or when a lane is due or the last sweep has left many expired jobs.
--
-- Locks:  for the sweep an advisory lock on (queue, second) until the transaction ends, so that one
--         caller at a time does it, and a caller that stays open holds up only its own second.
-- Raises: nothing. A step that fails, or waits 100 ms for a lock, is rolled back and the claim goes
--         on. Leases are still recovered if possible. The session gets a warning and skips
--         maintenance for a second; sweep raises the error itself.
-- Notes:  Marks first: the sweep looks below them. Then jobs that have to wait in their groups, if
--         they are in the way: they would hide leases that ran out. So a job whose claimant died
--         comes back with the first claim after its lease, however long nobody has claimed. Each
--         session remembers for itself when it last tried (_next_maintenance_at); an idle queue is looked after
--         too, at the cost of a few index probes, and writes nothing. After a sweep the 50 ms begin
--         anew: a lone consumer of a queue with many expired jobs does some work in between.
--         Only under READ COMMITTED: an old snapshot would write marks past jobs that it does not
--         see. Other callers need somebody else to claim, or to call sweep.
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

comment on function _maintain_queue is
  'New marks and a bounded sweep of one queue, by one caller at a time. Private.';
