-- _move_to_dead: replaces jobs with dead letters or dead_job rows and returns their number. A job
-- becomes a dead letter if its queue's dead-letter queue is in dlq_ids.
--
-- Locks:  the rows of descendants (SKIP LOCKED); as _start_follow_up, _count_deaths and
--         _clean_up_jobs. The caller has locked the job rows.
-- Raises: as _letter_payload.
-- Notes:  errors parallels ids, which must then ascend. A null element keeps the last error.
create or replace function _move_to_dead(
  ids bigint[],
  reason text,
  errors text[],
  dlq_ids bigint[]
)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  subtree constant bigint[] := _subtree_ids(ids);
  gone bigint[];
  versions bigint[];
  last_errors text[];
  to_schedule bigint[];
  hooked job[];
  letter_ids bigint[];
  old_ids bigint[];
  items loose_end[];
begin
  -- The start of an attempt is calculated from its lease, which a dead job does not keep.
  perform _record_start(j.id, j.token, s.started_at)
  from job j, _attempt_start(j) s
  where j.id = any (ids) and j.lease_until is not null;
  -- With these reasons, the job's own worker has ended it, or it is not running.
  perform _notify_running(ids)
  where reason not in ('failed', 'max attempts exceeded', 'max crashes reached');

  -- Delete each job, and insert either its dead letter or its row of dead_job.
  with removed as (
    delete from job j where j.id = any (ids)
    returning j.*, j as whole,
      coalesce(left(errors[width_bucket(j.id, (select ids))], 8192), j.last_error) as error,
      (
        select q.dead_letter_queue_id
        from queue q
        where q.id = _queue_of(j.lane_id)
          and q.current
          and q.dead_letter_queue_id = any (dlq_ids)
          -- drop_queue rejects a dead-letter queue that is in use. If it is missing nevertheless,
          -- the job goes to dead_job.
          and exists (select from queue b where b.id = q.dead_letter_queue_id and b.current)
      ) as dlq_id,
      j.group_key is not null and exists (
        select from queue q
        where q.id = _queue_of(j.lane_id) and q.current and q.dead_group = 'block'
        offset 0
      ) as blocks
  ), letters as (
    insert into job (
      lane_id, run_at, enqueued_at, settings, turn, group_key, expires_at, keep_done, payload
    )
    select _lane_id(r.dlq_id), clock, clock, q.version, case when q.grouped then _turn_queued() end,
      case when q.grouped then '' end, clock + q.expires_in, q.keep_done,
      _letter_payload(r.whole, _move_to_dead.reason, r.error, clock)
    from removed r
    cross join lateral (
      select v.version, v.expires_in, v.keep_done, _policy_serializes(v.policy) as grouped
      from queue v where v.id = r.dlq_id and v.current offset 0
    ) q
    returning id, (payload -> 'job_id')::bigint as old_id
  ), dead_rows as (
    insert into dead_job (
      id, queue_id, priority, run_at, enqueued_at, settings, token, attempt, worker, expires_at,
      expires_in, keep_done, redrives, dedup_key, group_key, linked, parent_id, tree_id, on_dead,
      progress, max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay,
      retry_max_delay, retry_jitter, headers, payload, reason, error, dead_at, blocks
    )
    select
      r.id, _queue_of(r.lane_id), _priority_of(r.lane_id),
      -- A future run time can be the deadline of a wait, which must not outlast the job.
      case when coalesce(r.resume_at, r.run_at) > clock
        then _due_before_wait(r.id, coalesce(r.resume_at, r.run_at))
        else coalesce(r.resume_at, r.run_at) end,
      r.enqueued_at, r.settings, r.token, r.attempt, r.worker, r.expires_at, r.expires_in,
      r.keep_done, r.redrives, r.dedup_key, r.group_key, r.linked, r.parent_id, r.tree_id,
      r.on_dead, r.progress, r.max_attempts, r.visibility_timeout, r.retry_backoff, r.retry_factor,
      r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers, r.payload, _move_to_dead.reason,
      r.error, clock, r.blocks
    from removed r
    where r.dlq_id is null
  )
  select
    array_agg(r.id order by r.id),
    array_agg(r.settings),
    array_agg(r.error order by r.id),
    -- redrives is also the flag for side rows; see _has_side_rows.
    array_agg(r.id) filter (where r.dlq_id is null
      and (r.redrives is not null or _move_to_dead.reason in ('expired', 'parent died'))),
    array_agg(r.whole order by r.id) filter (where _failure_hook(r.id, r.redrives) is not null),
    array_agg(_cleanup_item(
        r.id, r.lane_id, r.dedup_key,
        -- A dead job that blocks its group must not unpark the next job.
        case when r.dlq_id is not null or not r.blocks then r.group_key end, r.awaited))
      filter (where r.dedup_key is not null or r.awaited),
    array(select l.id from letters l order by l.id),
    array(select l.old_id from letters l order by l.id)
  into gone, versions, last_errors, to_schedule, hooked, items, letter_ids, old_ids
  from removed r;

  -- Enqueue the on_failure jobs. A job of a dropped queue gets none, like the jobs that drop_queue
  -- deletes itself.
  if hooked is not null and reason <> 'queue dropped' then
    perform _start_follow_up(h, reason, last_errors[width_bucket(h.id, gone)],
      letter_ids[array_position(old_ids, h.id)])
    from unnest(hooked) h;
  end if;

  -- Count the deaths, and schedule the deletions that the queue's keep_dead does not decide.
  perform _count_deaths((select q.name from queue q where q.version = v.version), count(*), clock)
  from unnest(versions) v (version)
  group by v.version;
  if to_schedule is not null then
    perform _schedule_dead_purges(to_schedule);
  end if;

  -- A dead letter has a new id, and takes over the errors, external ids and steps of its job.
  for i in 1..cardinality(letter_ids) loop
    perform _forward_side_rows(old_ids[i], letter_ids[i], replay => false);
    perform _link_dead_letter(old_ids[i], letter_ids[i], reason);
  end loop;

  -- Report to parents and dependents, and release keys and slots. The links stay for a redrive.
  perform _clean_up_jobs('dead', items, null, gone, errors => last_errors);
  if letter_ids <> '{}' then
    perform _keep_links_for_replay(letter_ids, old_ids);
  end if;

  -- Dead-letter the descendants. One that is locked may still finish; otherwise _repair_job_links
  -- dead-letters it.
  if cardinality(subtree) > cardinality(gone) then
    perform _dead_letter_jobs(array(
      select j.id from job j where j.id = any (subtree) order by j.id for update skip locked
    ), 'parent died');
  end if;
  return coalesce(cardinality(gone), 0)::bigint;
end
$$;
