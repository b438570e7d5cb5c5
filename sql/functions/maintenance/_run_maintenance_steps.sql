-- _run_maintenance_steps: advances a queue's heads, sweeps the queue and fires its schedules for a
-- claim.
--
-- Locks:  as _advance_heads, _try_sweep_lock, _sweep_batch and _fire_due_schedules.
-- Raises: nothing. A step that fails, or waits 100 ms for a lock, is rolled back with a warning,
--         and the claim continues.
-- Notes:  Returns `head behind` if a head is still within a run of expired jobs, `unfinished` if
--         a later claim should continue other work, `pausing` while that work is put off,
--         `sweep locked` if another transaction is sweeping, and otherwise `finished`.
create or replace function _run_maintenance_steps(
  queue_id bigint,
  sweep_due boolean,
  lanes_idle boolean
)
returns text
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
  max_ticks constant integer := 100;
  failure_setting constant text := _setting_name('failed_' || queue_id::text);
  failed_at constant timestamptz :=
    to_timestamp(nullif(current_setting(failure_setting, true), '')::double precision);
  head_is_behind boolean;
  is_sweep_locked boolean := false;
  unfinished boolean := false;
  failure text;
begin
  if not _failover_is_checked() then
    perform _handle_failover();
  end if;
  -- Above READ COMMITTED, a watermark could pass jobs that the snapshot does not see. Such callers
  -- depend on other claims or on sweep.
  -- test point: maintenance isolation check
  if not _is_read_committed()
    -- A lasting failure must not delay every claim.
    or failed_at between clock - interval '1 second' and clock
  then
    return 'finished';
  end if;

  -- For an idle queue, one query replaces all the steps.
  begin
    if lanes_idle and _nothing_to_sweep(queue_id, clock) then
      perform _record_expiry_check(queue_id, clock);
      return 'finished';
    end if;
  exception when others then
    failure := sqlerrm;
  end;

  -- The heads move first, because the sweep scans below them. The first claim after any pause can
  -- then recover an expired lease.
  begin
    head_is_behind := _advance_heads(queue_id);
    if head_is_behind then
      return 'head behind';
    end if;
  exception when others then
    failure := sqlerrm;
  end;

  -- The heads move during the pause too, or claims would read ever more finished jobs.
  if _maintenance_is_pausing(queue_id) then
    return 'pausing';
  end if;
  if not sweep_due then
    sweep_due := exists (
      select
      from lane l
      cross join _watermark(l.id) m
      where l.id between _first_lane(queue_id) and _last_lane(queue_id)
        and _lane_sweep_is_due(m, clock));
  end if;
  if sweep_due then
    is_sweep_locked := not _try_sweep_lock(queue_id, _sweep_second(date_part('epoch', clock)));
  end if;

  if sweep_due and not is_sweep_locked then
    perform _open_claim_budget();
    begin
      unfinished := _sweep_batch(queue_id, _claim_budget_rows());
    exception when others then
      failure := sqlerrm;
      -- The failure of another task must not prevent the recovery of leases.
      begin
        perform _sweep_lanes(queue_id, _claim_budget_rows());
      exception when others then
        -- The warning reports the failure of the batch.
        null;
      end;
    end;
    begin
      if (_fire_due_schedules(max_ticks, queue_id)).unfinished then
        unfinished := true;
      end if;
    exception when others then
      failure := sqlerrm;
    end;
  end if;

  if failure is not null then
    perform set_config(failure_setting, extract(epoch from clock)::text, false);
    raise warning 'queue maintenance failed: %', failure
      using errcode = 'JQ004', hint = 'Call sweep() to see the whole error.';
  end if;
  return case
    when is_sweep_locked then 'sweep locked' when unfinished then 'unfinished' else 'finished' end;
end
$$;
