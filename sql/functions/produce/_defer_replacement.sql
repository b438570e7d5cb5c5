-- _defer_replacement: defers a repeated replacement until the commit and returns the job's id, or
-- returns null if the caller must replace the job now; see table replacement.
--
-- Locks:  as _apply_replacement.
-- Raises: as _apply_replacement.
create or replace function _defer_replacement(target queue, r job_request)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  immediate_calls constant integer := 100;
  previous constant record := _last_replacement(target.id, r.dedup_key);
begin
  if previous.calls >= immediate_calls
    and previous.timing = _replacement_timing(r, target.keep_done)
  then
    insert into replacement (
      queue_id, key, calls, job_id, job_row, timing, settings, payload, priority, delay, run_at,
      max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
      retry_max_delay, retry_jitter, group_key, dedup_mode, dedup_for, dedup_max_wait, on_dead,
      headers, keep_done)
    values (
      target.id, r.dedup_key, previous.calls + 1, previous.job_id, previous.job_row,
      previous.timing, target.version, r.payload, r.priority, r.delay, r.run_at, r.max_attempts,
      r.visibility_timeout, r.expires_in, r.retry_backoff, r.retry_factor, r.retry_delay,
      r.retry_max_delay, r.retry_jitter, r.group_key, r.dedup_mode, r.dedup_for,
      r.dedup_max_wait, r.on_dead, r.headers, target.keep_done);
    return previous.job_id;
  end if;
  -- This call may inherit values from the deferred one, which must therefore take effect first.
  if previous.deferred then
    perform _apply_replacement(target.id, r.dedup_key);
  end if;
  return null;
end
$$;
