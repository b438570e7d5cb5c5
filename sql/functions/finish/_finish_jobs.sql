-- _finish_jobs: what is left to do when jobs are finished that keep history, hold a dedup key, or have
-- others wait for them: their rows go to done_job, their loose ends are tied up.
--
-- Locks:  as _release_keys_and_slots and _finish_links.
-- Raises: nothing.
-- Notes:  Takes rows that the caller's statement has deleted already, so no job is locked twice.
--         results are found by the place of the id in ids, which must ascend. A cancelled job may
--         have been named by a producer who is still open, and is not marked then (_record_link_outcome).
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
  ends loose_end[];
  linked boolean;
  gone bigint[];
begin
  select
    array_agg(_cleanup_item(e.id, e.lane_id, e.dedup_key, e.group_key, e.awaited))
      filter (where e.dedup_key is not null or e.awaited),
    bool_or(num_nonnulls(e.linked, e.parent_id) > 0)
  into ends, linked
  from unnest(ended) e;
  if linked or outcome = 'cancelled' or _pending_link_flags() is not null then
    ended := _finish_links(ended, outcome, ids, results);
    gone := array(select e.id from unnest(ended) e order by e.id);
    ends := array(
      select l from unnest(ends) l where l.job_id = gone[width_bucket(l.job_id, gone)]);
  end if;
  if cardinality(ends) > 0 then
    perform _release_keys_and_slots(ends, undone => outcome = 'cancelled');
  end if;

  insert into done_job (
    id, queue_id, priority, outcome, run_at, enqueued_at, settings, token, attempt, max_attempts,
    worker, expires_at, redrives, dedup_key, group_key, parent_id, headers, payload, progress,
    result, last_error, done_at, keep_until
  )
  select
    e.id, _queue_of(e.lane_id), _priority_of(e.lane_id), _finish_jobs.outcome,
    coalesce(e.resume_at, e.run_at), e.enqueued_at, e.settings, e.token, e.attempt, e.max_attempts,
    e.worker, e.expires_at, e.redrives, e.dedup_key, e.group_key, e.parent_id, e.headers, e.payload,
    e.progress,
    results[width_bucket(e.id, ids)], e.last_error, clock, clock + e.keep_done
  from unnest(ended) e
  where e.keep_done is not null;
end
$$;

comment on function _finish_jobs is
  'Ties up the loose ends of finished jobs and puts those into done_job that are kept. Private.';
