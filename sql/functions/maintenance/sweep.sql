-- sweep: runs bounded maintenance on the queues in turn and removes expired history.
--
-- Locks:  the affected job rows (SKIP LOCKED), so sweeps can run concurrently; as _sweep_history.
-- Raises: 22023 if n is null or negative; 25001 if the transaction is not READ COMMITTED.
-- Notes:  Claims under READ COMMITTED maintain their own queue. Other queues and the truncation
--         of history need this function, which workers call in turns (reserve_sweep).
--         It scans each lane from its start. While a snapshot is held, that scan passes every job
--         finished since, so call it about once a minute.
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
  selected record;
  parking_stopped_in bigint;
  swept record;
  expired bigint;
  repaired bigint;
  fired record;
  history bigint;
  budget_spent boolean;
  side_rows_left boolean;
  queues_left boolean;
  unfinished boolean;
begin
  if _is_open_to_public() then
    perform _check_caller('sweep');
  end if;
  perform _begin_sweep('sweep', n);
  perform _record_sweep();

  selected := _select_queues_to_sweep(n);
  -- Parking comes first, so that claims can still do the other tasks while it runs.
  parking_stopped_in := _park_backlogs(selected.ids, n);
  swept := _sweep_queues(selected.ids, n);
  -- All queues share the index of expiry times, so each queue adds one batch of the oldest jobs.
  expired := _expire_in_batches(n, max_batches => cardinality(selected.ids));
  -- This covers the tasks above. Those below report their own remaining work.
  budget_spent := _budget_is_spent();

  side_rows_left := _sweep_side_rows(n);
  repaired := _repair_job_links(selected.ids, n);
  perform _sample_queues();
  perform _expire_dormant_schedules(n);
  fired := _fire_due_schedules(n);
  -- History comes last, because its readers wait from a truncation until the transaction ends.
  history := _sweep_history();

  queues_left := _advance_sweep_cursor(selected.ids, selected.ends_pass, selected.earlier_work_left,
    coalesce(swept.first_at_limit, parking_stopped_in));
  -- Stranded jobs are no sign of remaining work, because each sweep can count the same job again.
  unfinished := queues_left or budget_spent or side_rows_left or fired.unfinished
    or (_budget_left('history')).bytes <= 0;
  if unfinished then
    -- reserve_sweep then gives the next turn at once.
    perform _record_sweep(unfinished => true);
  end if;

  return query values
    ('recovered', swept.recovered), ('exhausted', swept.exhausted), ('late', swept.late),
    ('expired', expired), ('purged', swept.purged), ('stranded', swept.stranded + repaired),
    ('dropped', swept.dropped), ('fired', fired.enqueued), ('history', history);
  -- The count is n, so that a caller can also repeat while any count reaches n.
  return query select 'unfinished', n::bigint where unfinished and n > 0;
end
$$;

comment on function sweep is $comment$
Runs maintenance on every queue.

Returns a count for each of these tasks. Later versions may add tasks.

* `recovered`: jobs that were requeued because their lease expired.
* `exhausted`: jobs that were dead-lettered because the lease of their last attempt expired.
* `late`: jobs that were requeued because they were committed below the watermark.
* `expired`: jobs that were dead-lettered because they were past `expires_at`.
* `purged`: dead jobs past `keep_dead`, and dedup keys past their window.
* `stranded`: jobs that were unparked after a missed wake-up, or dead-lettered because their parent
  is dead.
* `dropped`: jobs of a dropped queue that were dead-lettered.
* `fired`: jobs that schedules created.
* `history`: days of history past `keep_done` that were removed.

If `n` is positive and work may be left, a last row has the task `unfinished` and the count `n`. In
that case, call the function again. A sweep also moves the backlog of blocked groups out of the way
of other jobs, samples the backlogs for `queue_series`, deletes the schedules that have been dormant
for 30 days, and records its start for `reserve_sweep`.

Arguments:
  n: The limit on the rows of each task, at least 0. Below 1,000, it applies to the whole call.
    From 1,000, each queue adds `n` rows until the call has handled about 100,000. The numbers of
    queues and bytes are limited too, and the next call continues with the rest.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.sweep(n => 1000);
$comment$;
