-- _apply_retry_for: returns a request with the retry settings that its option retry_for chooses.
-- The option has passed _apply_job_options.
--
-- Raises: as _retry_settings.
create or replace function _apply_retry_for(target queue, r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  seconds constant double precision := date_part('epoch', (r.options ->> 'retry_for')::interval);
  -- The retry_max_delay, in seconds, that _retry_settings would choose without other settings.
  longest constant double precision := least(seconds / 8, 3600);
  chosen record;
begin
  -- The search takes longer than the rest of an enqueue. It is needed only to fit other settings,
  -- to warn of a shorter expires_in, and for delays that must be rounded.
  if num_nonnulls(r.max_attempts, r.retry_backoff, r.retry_factor, r.retry_delay,
      r.retry_max_delay, r.retry_jitter) > 0
    or date_part('epoch', coalesce(r.expires_in, target.expires_in)) < seconds
    -- Below 80 seconds, the first delay is shorter than a second.
    or seconds < 80 or seconds <> ceil(seconds)
  then
    chosen := _retry_settings(r.options, coalesce(r.expires_in, target.expires_in), r.max_attempts,
      r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter);
    r.max_attempts := chosen.max_attempts;
    r.retry_backoff := chosen.retry_backoff;
    r.retry_factor := chosen.retry_factor;
    r.retry_delay := chosen.retry_delay;
    r.retry_max_delay := chosen.retry_max_delay;
    r.retry_jitter := chosen.retry_jitter;
  else
    r.max_attempts := _retry_formula(seconds, longest);
    r.retry_backoff := 'exponential';
    r.retry_factor := '2';
    r.retry_delay := '1 second';
    r.retry_max_delay := make_interval(secs => longest);
    r.retry_jitter := '[0.8,1.2]';
  end if;
  return r;
end
$$;
