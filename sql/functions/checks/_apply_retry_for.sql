-- _apply_retry_for: returns a request with the retry settings that its option retry_for chooses.
--
-- Locks:  none.
-- Raises: as _retry_settings.
create or replace function _apply_retry_for(target queue, r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  chosen constant record := _retry_settings(
    r.options, coalesce(r.expires_in, target.expires_in), r.max_attempts, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter);
begin
  r.max_attempts := chosen.max_attempts;
  r.retry_backoff := chosen.retry_backoff;
  r.retry_factor := chosen.retry_factor;
  r.retry_delay := chosen.retry_delay;
  r.retry_max_delay := chosen.retry_max_delay;
  r.retry_jitter := chosen.retry_jitter;
  return r;
end
$$;
