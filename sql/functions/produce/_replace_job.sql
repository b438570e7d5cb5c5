-- _replace_job: stores a request in place of the job that _resolve_key has deleted, and returns the
-- job's id, which stays the same.
--
-- Locks:  as _register_producer, _lock_named_predecessor, _link_request, _await_predecessor and
--         _unpark_group_jobs, in this order.
-- Raises: as _link_request and _await_predecessor.
create or replace function _replace_job(replaced job, target queue, r job_request)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  lane constant bigint := _lane_id(target.id, r.priority);
  clock constant timestamptz := _producer_clock(lane);
  kept constant job := _kept_by_replacement(replaced, target, r, clock);
  predecessor_id constant bigint := case when replaced.linked
    then _predecessor_of(replaced.id, target.id, r.dedup_key) end;
  timing text;
begin
  if r.priority <> 0 or r.group_key is not null then
    perform _add_lane(lane, ordered => r.group_key is not null);
  end if;
  insert into job (
    id, lane_id, settings, redrives,
    run_at, resume_at, enqueued_at, expires_at, turn, token,
    keep_done,
    dedup_key, group_key, expires_in, max_attempts, visibility_timeout, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, headers, payload
  )
  overriding system value
  values (
    replaced.id, lane, target.version, _side_rows_flag(r.options),
    kept.run_at, kept.resume_at, kept.enqueued_at, kept.expires_at, kept.turn, kept.token,
    coalesce(kept.keep_done, target.keep_done),
    r.dedup_key, r.group_key, r.expires_in, r.max_attempts, r.visibility_timeout, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers, r.payload
  );
  perform _assign_request_key(target.id, r, replaced.id, kept.enqueued_at);

  -- A job that holds its group's slot while it is snoozed has a delay beside its position.
  if replaced.turn = _turn_holds_slot() and _keeps_position(replaced, r, clock)
    and not _has_failed(replaced)
  then
    perform _inherit_delay(replaced, coalesce(r.expires_in, target.expires_in), clock);
  end if;
  if predecessor_id is not null then
    perform _lock_named_predecessor(replaced.id, predecessor_id);
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, r.parent_id, r.depends_on, r.on_dead) > 0
  then
    perform _link_request(array[replaced.id], r, replaced);
  end if;
  -- _link_request has deleted the job's links, but a successor must go on waiting.
  if predecessor_id is not null then
    perform _link_predecessor(replaced.id, predecessor_id, r);
    perform _await_predecessor(replaced.id, lane);
  end if;
  -- Other jobs of the old group were parked until the deleted row would end.
  if replaced.awaited then
    perform _unpark_group_jobs(array[
      _cleanup_item(replaced.id, lane, null, replaced.group_key, true)]);
  end if;
  if _has_initial_state(r.options) or _has_side_options(r.options) then
    perform _set_initial_state(array[replaced.id], r.options);
    perform _store_side_options(array[replaced.id], r.options);
  end if;

  -- _defer_replacement needs the number of calls that it could have deferred.
  timing := _replacement_timing(r, target.keep_done);
  if timing is not null then
    perform _record_replacement(
      replaced.id, coalesce((_last_replacement(target.id, r.dedup_key)).calls, 0) + 1, timing);
  end if;
  if not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => kept.run_at <= clock and not _request_may_wait(r),
      is_blocked => _is_held_back(target, r.group_key))
    where _is_due_soon(coalesce(kept.resume_at, kept.run_at), clock);
  end if;
  return replaced.id;
end
$$;
