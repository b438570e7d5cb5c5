-- _finish_jobs: cleans up after acked or cancelled jobs and writes their history.
--
-- Locks:  as _requeue_parents and _clean_up_jobs.
-- Notes:  `ended` holds rows that the caller has deleted, so no job is locked twice. results
--         parallels ids, which must ascend.
create or replace function _finish_jobs(
  ended job[],
  outcome text,
  ids bigint[] default null,
  results jsonb[] default null
)
returns void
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
  items loose_end[];
  linked boolean;
  keeps_history boolean;
  pending bigint[];
  linked_ids bigint[];
  ended_ids bigint[];
  ended_results jsonb[];
begin
  -- Find out which stages the jobs need.
  select
    array_agg(_cleanup_item(e.id, e.lane_id, e.dedup_key, e.group_key, e.awaited))
      filter (where e.dedup_key is not null or e.awaited),
    bool_or(num_nonnulls(e.linked, e.parent_id) > 0),
    bool_or(e.keep_done is not null)
  into items, linked, keeps_history
  from unnest(ended) e;

  -- Collect the outcomes for parents and dependents. A cancellation is always recorded, because an
  -- uncommitted producer may depend on the job without having flagged it yet.
  if linked or outcome = 'cancelled' or _has_pending_link_flags() then
    pending := _pending_link_flags();
    -- An acked job with new children does not end. It runs again after them.
    if outcome = 'acked'
      and exists (select from unnest(ended) e where e.linked or e.id = any (pending))
    then
      ended := _requeue_parents(ended);
    end if;
    -- The items are collected again, without the requeued parents.
    select
      array_agg(_cleanup_item(e.id, e.lane_id, e.dedup_key, e.group_key, e.awaited))
        filter (where e.dedup_key is not null or e.awaited),
      -- A job that can be restored keeps its links.
      array_agg(e.id) filter (where (e.linked or e.id = any (pending))
        and (outcome = 'acked' or e.keep_done is null)),
      array_agg(e.id order by e.id),
      array_agg(results[width_bucket(e.id, ids)] order by e.id)
    into items, linked_ids, ended_ids, ended_results
    from unnest(ended) e;
  end if;

  -- Update the links, and release the dedup keys and group slots.
  if num_nonnulls(items, ended_ids) > 0 then
    perform _clean_up_jobs(outcome, items, linked_ids, ended_ids, ended_results);
  end if;

  -- Write the history.
  if not keeps_history then
    return;
  end if;
  if outcome = 'cancelled' then
    -- A restored job must not stay scheduled until the deadline of a wait.
    ended := _undo_wait_times(ended, clock);
  end if;
  insert into done_job
  select h.*
  from unnest(ended) e
  cross join _history_row(e, _finish_jobs.outcome, results[width_bucket(e.id, ids)], clock) h
  where e.keep_done is not null;
end
$$;
