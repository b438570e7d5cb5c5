-- sweep: runs bounded maintenance on the queues in turn and removes expired history.
--
-- Locks:  the affected job rows (SKIP LOCKED), so sweeps can run concurrently; as _sweep_history.
-- Raises: 22023 if n is null or negative; 25001 if the transaction is not READ COMMITTED.
-- Notes:  Claims under READ COMMITTED maintain their own queue. Other queues and history need this
--         function, which workers call in turns (reserve_sweep).
--         It scans each lane from its start, to find jobs enqueued after the clock was set back.
--         While a snapshot is held, that scan passes every job finished since, so call it about
--         once a minute.
--         From the default n up, the rows of the budget are renewed for each queue, until the call
--         has used 100,000. A scheduler that calls it once a minute thus keeps up with many queues.
--         It visits up to max_queues queues, starting after sweep_cursor. The next call
--         starts after the first queue in which a task reached its limit, so that one queue cannot
--         use up every budget.
--         Work is left if a task reached its limit or if the pass over the queues is incomplete.
--         stranded is no sign of remaining work, because it can count a job again.
--         The count of `unfinished` is n, because older callers repeat while any count reaches n.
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
  per_queue constant boolean := n >= 1000;
  max_queues constant integer := greatest(n, case when per_queue then 10000 else 100 end);
  extra_rows constant bigint := case when per_queue then 100000::bigint - n else 0::bigint end;
  renewed bigint := 0::bigint;
  start bigint;
  queue_ids bigint[];
  covers_all boolean;
  target_id bigint;
  stopped_at bigint;
  swept record;
  recovered bigint := 0::bigint;
  exhausted bigint := 0::bigint;
  late bigint := 0::bigint;
  purged bigint := 0::bigint;
  stranded bigint := 0::bigint;
  dropped bigint := 0::bigint;
  expired bigint := 0::bigint;
  fired record;
  history bigint;
  next_start bigint;
  unfinished boolean;
begin
  perform _begin_sweep('sweep', n);
  perform _record_sweep();
  select c.last_value into start from sweep_cursor c;
  queue_ids := _next_queues(abs(start), max_queues + 1::bigint);
  covers_all := cardinality(queue_ids) <= max_queues;
  queue_ids := queue_ids[1:max_queues];
  foreach target_id in array queue_ids loop
    swept := _sweep_whole_queue(target_id, n);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
    purged := purged + swept.purged;
    stranded := stranded + swept.stranded;
    if not exists (select from queue q where q.id = target_id and q.current) then
      dropped := dropped + _sweep_dropped_queue(target_id, (_budget_left('dropped')).n);
    end if;
    if stopped_at is null and _budget_is_spent() then
      stopped_at := target_id;
    end if;
    if renewed < extra_rows then
      renewed := renewed + _renew_budget();
    end if;
  end loop;
  next_start := case
    when stopped_at is not null then -stopped_at
    when covers_all or target_id <= abs(start) then 0
    when start < 0 then -target_id
    else target_id end;

  -- All queues share the index of expiry times, so each queue adds one batch of the oldest jobs.
  renewed := 0::bigint;
  for queues_left in reverse greatest(cardinality(queue_ids) - 1, 0)..0 loop
    expired := expired + _expire_oldest_jobs(n);
    exit when queues_left = 0 or renewed >= extra_rows or (_budget_left('expiry')).n > 0;
    renewed := renewed + _renew_budget('expiry');
    exit when (_budget_left('expiry')).n = 0;
  end loop;
  unfinished := true = any (array[
    next_start <> 0, start < 0 and not covers_all, _budget_is_spent(), _sweep_side_rows(n)]);
  stranded := stranded + _repair_job_links(queue_ids, n);
  perform _sample_queues();
  fired := _fire_due_schedules(n);
  history := _sweep_history();
  unfinished := unfinished or fired.unfinished or (_budget_left('history')).bytes <= 0;
  perform setval('sweep_cursor', next_start);
  if unfinished then
    perform _record_sweep(unfinished => true);
  end if;
  return query values
    ('recovered', recovered), ('exhausted', exhausted), ('late', late), ('expired', expired),
    ('purged', purged), ('stranded', stranded), ('dropped', dropped), ('fired', fired.enqueued),
    ('history', history);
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
that case, call the function again. A sweep also samples the backlogs for `queue_series`, and
records its start for `reserve_sweep`.

Arguments:
  n: The limit on the rows of each task, at least 0. Below 1,000, it applies to the whole call,
    which visits up to `n` queues, but at least 100. From 1,000, each queue adds `n` rows until the
    call has handled about 100,000, and the call visits at least 10,000 queues. The next call
    continues with the others. The size of a task's rows in the whole call is limited to `n` times
    64 KiB, but at least 2 MiB.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.sweep(n => 1000);
$comment$;
