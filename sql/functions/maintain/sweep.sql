-- sweep: runs bounded maintenance on every queue and removes expired history.
--
-- Locks:  the affected job rows (SKIP LOCKED), so sweeps can run concurrently; as _sweep_history.
-- Raises: 22023 if n is null or negative; 25001 if the transaction is not READ COMMITTED.
-- Notes:  Claims under READ COMMITTED maintain their own queue. Other queues and history need this
--         function, which workers call in turns (reserve_sweep).
--         It scans each lane from its start, to find jobs enqueued after the clock was set back.
--         While a snapshot is held, that scan passes every job finished since, so call it about
--         once a minute.
--         A task that reaches its limit makes the next sweep due at once. So does any removal of
--         history, whose count is in days. stranded does not, because it can count a job again.
create or replace function sweep(n integer default 1000)
returns table (task text, count bigint)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target_id bigint;
  swept record;
  recovered bigint := 0::bigint;
  exhausted bigint := 0::bigint;
  late bigint := 0::bigint;
  expired bigint := 0::bigint;
  purged bigint := 0::bigint;
  stranded bigint := 0::bigint;
  dropped bigint := 0::bigint;
  fired bigint;
  history bigint;
  lanes_removed integer;
  queue_expired bigint;
  queue_dropped bigint;
  unfinished boolean := false;
  recorded boolean := true;
begin
  perform _begin_sweep('sweep', n);
  begin
    perform _record_sweep();
  exception when undefined_table or undefined_function then
    -- A downgrade has committed since this call began. From here on, it would wait for the call.
    recorded := false;
  end;
  for target_id in select * from _queues_to_sweep() loop
    lanes_removed := _remove_drained_lanes(target_id, n);
    perform _advance_watermarks(target_id);
    swept := _sweep_queue(target_id, n, whole => true);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
    queue_expired := _expire_jobs(n, whole => true);
    expired := expired + queue_expired;
    purged := purged + swept.purged;
    stranded := stranded + swept.stranded;
    queue_dropped := case when exists (select from queue q where q.id = target_id and q.current)
      then 0 else _sweep_dropped_queue(target_id, n) end;
    dropped := dropped + queue_dropped;
    unfinished := unfinished or n <= greatest(lanes_removed,
      swept.recovered + swept.exhausted + swept.late, queue_expired, swept.purged, queue_dropped);
  end loop;
  unfinished := true = any (
    array[unfinished, _sweep_errors(n), _sweep_run_limits(n), _sweep_external_ids(n),
      _sweep_suspects(n)]);
  stranded := stranded + _repair_links(n);
  perform _sample_queues();
  fired := (_fire_due_schedules(n)).enqueued;
  history := _sweep_history();
  if recorded and (unfinished or fired >= n or history > 0) then
    perform _record_sweep(unfinished => true);
  end if;
  return query values
    ('recovered', recovered), ('exhausted', exhausted), ('late', late), ('expired', expired),
    ('purged', purged), ('stranded', stranded), ('dropped', dropped), ('fired', fired),
    ('history', history);
end
$$;

comment on function sweep is
  'Runs maintenance on every queue. n limits the jobs per lane, the expired, purged and dropped '
  'jobs per queue, and the jobs fired. Returns a count for each task: recovered (lease expired; '
  'requeued), exhausted (lease expired on the last attempt; dead-lettered), late (committed below '
  'the watermark; requeued), expired (past expires_at; dead-lettered), purged (dead jobs past '
  'keep_dead and dedup keys past their window), stranded (unparked after a missed wake-up, or '
  'dead-lettered because the parent is dead), dropped (jobs of a dropped queue; dead-lettered), '
  'fired (jobs created by schedules) and history (days of history past keep_done). Later versions '
  'may add tasks. Also samples the backlogs for queue_series, and records its start for '
  'reserve_sweep. Errors: 22023, 25001.';
