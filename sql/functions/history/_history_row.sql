-- _history_row: returns the row of done_job that records an ended job.
--
-- Notes:  Call it in FROM with arguments that are not volatile, so that the planner inlines it.
--         Like _watermark, it relies on the pinned search_path of the calling function.
--         The JSON of a numeric, unlike that of a float, does not depend on extra_float_digits.
--         run_at is the time at which a retry was due, and not the job's position in its group.
--         _start_of_done calculates the start later, so that an ack reads no other table.
create or replace function _history_row(e job, outcome text, result jsonb, done_at timestamptz)
returns setof done_job
language sql
stable
as $$
  select
    e.id, _queue_of(e.lane_id), _priority_of(e.lane_id), outcome,
    case when e.attempt > 1 and e.lease_until is not null then e.run_at
      when e.turn = _turn_holds_slot() and e.lease_until is null then _own_run_at(e)
      else coalesce(e.resume_at, e.run_at) end,
    e.enqueued_at, e.settings, e.token, e.attempt, e.max_attempts, e.worker, e.expires_at,
    e.redrives, e.dedup_key, e.group_key, e.parent_id, e.headers, e.payload, e.progress, result,
    e.last_error, done_at, done_at + e.keep_done,
    case when outcome = 'cancelled' then jsonb_strip_nulls(jsonb_build_object(
      'lease_end', e.lease_until,
      'keep_done', e.keep_done, 'expires_in', e.expires_in, 'on_dead', e.on_dead,
      'visibility_timeout', e.visibility_timeout, 'retry_backoff', e.retry_backoff,
      'retry_factor', e.retry_factor::numeric, 'retry_delay', e.retry_delay,
      'retry_max_delay', e.retry_max_delay, 'retry_jitter', e.retry_jitter,
      'suspended', nullif(
        e.run_at = 'infinity' and _is_parked(e.turn) is not true and e.waits_for is null, false),
      'had_prerequisites', nullif(e.linked and e.children is distinct from 0, false)))
      when e.visibility_timeout is null then jsonb_build_object('lease_end', e.lease_until)
      else jsonb_build_object(
        'lease_end', e.lease_until, 'visibility_timeout', e.visibility_timeout)
    end
$$;
