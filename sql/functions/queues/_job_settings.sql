-- _job_settings: returns the settings that apply to a job, given its queue version and an object
-- with its own values.
--
-- Raises: a data exception if an own value does not have the type of its setting.
create or replace function _job_settings(settings queue, own jsonb default '{}')
returns jsonb
language sql
stable
set search_path from current
as $$
  select jsonb_build_object(
    'keep_done', nullif(s.keep_done, '0'),
    'expires_in', s.expires_in,
    'max_attempts', s.max_attempts,
    'visibility_timeout', s.visibility_timeout,
    'retry_backoff', s.retry_backoff,
    'retry_factor', s.retry_factor::numeric,
    'retry_delay', s.retry_delay,
    'retry_max_delay',
      _max_retry_delay(s.retry_delay, (own ->> 'retry_max_delay')::interval, settings),
    'retry_jitter', s.retry_jitter)
  from jsonb_populate_record(settings, own) s
$$;
