-- _resolve_request: checks the settings, keys and links of a request. Returns it with the retry
-- settings that retry_for chooses, and with the keys of the queue's policy.
--
-- Raises: as _checked_request, _apply_retry_for and _apply_policy.
-- Notes:  The caller has applied _apply_job_options.
create or replace function _resolve_request(target queue, r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  keys record;
begin
  -- Valid attempts and keys, which are the usual arguments, need no further check.
  if r.max_attempts < 1 or not _is_valid_key(r.dedup_key) or not _is_valid_key(r.group_key)
    or num_nonnulls(r.visibility_timeout, r.expires_in, r.retry_backoff, r.retry_factor,
      r.retry_delay, r.retry_max_delay, r.retry_jitter, r.dedup_mode, r.dedup_for,
      r.dedup_max_wait, r.depends_on, r.on_dead) > 0
    or r.options ?| '{dedup_aligned,dedup_offset}'
  then
    r := _checked_request(r);
    -- A debounced job that replaces no other is due after its quiet period.
    if r.dedup_mode = 'debounce' then
      r.delay := least(_fixed_interval(r.dedup_for), _fixed_interval(r.dedup_max_wait));
    end if;
  end if;
  if r.options ->> 'retry_for' is not null then
    r := _apply_retry_for(target, r);
  end if;
  if target.policy <> 'standard' then
    keys := _apply_policy(target, r.dedup_mode, r.dedup_for, r.dedup_key, r.group_key);
    r.dedup_key := keys.dedup_key;
    r.group_key := keys.group_key;
  end if;
  return r;
end
$$;
