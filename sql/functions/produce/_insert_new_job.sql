-- _insert_new_job: inserts a new job, notifies idle consumers, and returns the job's id. taken_id
-- is the id that _take_job_keys has chosen, or null for a job without keys.
--
-- Locks:  as _register_producer, then as _link_new_jobs and _await_predecessor.
-- Raises: as _link_new_jobs and _await_predecessor.
create or replace function _insert_new_job(target queue, r job_request, taken_id bigint)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  lane constant bigint := _lane_id(target.id, r.priority);
  -- No watermark of the lane passes this time until the transaction ends.
  clock constant timestamptz := _producer_clock(lane);
  run_at constant timestamptz := _run_time(clock, r.delay, r.run_at);
  job_id constant bigint := coalesce(taken_id, nextval('job_id_seq'));
begin
  -- Every queue has the lane of priority 0, but claims must learn that a lane contains groups.
  if r.priority <> 0 or r.group_key is not null then
    perform _add_lane(lane, ordered => r.group_key is not null);
  end if;

  -- A setting that is null in the row comes from the version of the queue in `settings`.
  -- `redrives` is 0 instead of null if the job has options in side tables.
  insert into job (
    id, lane_id, run_at, enqueued_at, settings, keep_done,
    expires_at,
    turn,
    redrives,
    dedup_key, group_key, expires_in, max_attempts, visibility_timeout, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, headers, payload
  )
  overriding system value
  values (
    job_id, lane, run_at, clock, target.version, target.keep_done,
    run_at + coalesce(r.expires_in, target.expires_in),
    case when r.group_key is not null then _turn_queued()::smallint end,
    _side_rows_flag(r.options),
    r.dedup_key, r.group_key, r.expires_in, r.max_attempts, r.visibility_timeout, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers, r.payload
  );

  -- Store what refers to the new row. Most jobs have none of this.
  if num_nonnulls(r.dedup_mode, r.dedup_for, r.parent_id, r.depends_on, r.on_dead, r.options) > 0
  then
    -- A window begins at enqueued_at, so _take_job_keys could only reserve its key.
    if _dedup_window(r.dedup_mode, r.dedup_for) is not null then
      perform _assign_request_key(target.id, r, job_id, clock);
    end if;
    if num_nonnulls(r.parent_id, r.depends_on, r.on_dead) > 0 then
      perform _link_request(array[job_id], r);
    end if;
    if _replaces(r.dedup_mode) then
      perform _await_predecessor(job_id, lane);
    end if;
    if _has_initial_state(r.options) then
      perform _set_initial_state(array[job_id], r.options);
    end if;
    if _has_side_options(r.options) then
      perform _store_side_options(array[job_id], r.options);
    end if;
  end if;

  -- A busy queue has no idle consumer, so its producers do not serialize on NOTIFY.
  if not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => run_at <= clock and not _request_may_wait(r),
      is_blocked => _is_held_back(target, r.group_key))
    where _is_due_soon(run_at, clock);
  end if;
  return job_id;
end
$$;
