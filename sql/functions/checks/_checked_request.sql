-- _checked_request: validates the run options, keys and links of a job, and returns the request
-- with _fixed_interval applied to its run options.
--
-- Raises: 22023.
-- Notes:  _check_job and _apply_job_options validate the other fields. A check is called only if it
--         can fail, because each call costs more than its condition.
create or replace function _checked_request(r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
begin
  if r.max_attempts < 1 or num_nonnulls(r.visibility_timeout, r.expires_in, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter) > 0
  then
    perform _check_run_options(r.max_attempts, r.visibility_timeout, r.expires_in, r.retry_backoff,
      r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter);
    r.visibility_timeout := _fixed_interval(r.visibility_timeout);
    r.expires_in := _fixed_interval(r.expires_in);
    r.retry_delay := _fixed_interval(r.retry_delay);
    r.retry_max_delay := _fixed_interval(r.retry_max_delay);
  end if;
  if not _is_valid_key(r.dedup_key) or num_nonnulls(r.dedup_mode, r.dedup_for, r.dedup_max_wait) > 0
  then
    perform _check_dedup(r.dedup_key, r.dedup_mode, r.dedup_for, r.dedup_max_wait,
      timed => num_nonnulls(r.delay, r.run_at) > 0);
  end if;
  if not _is_valid_key(r.group_key) then
    perform _check_group(r.group_key);
  end if;
  if num_nonnulls(r.depends_on, r.on_dead) > 0 then
    perform _check_links(r.depends_on, r.on_dead);
  end if;
  if r.options ?| '{dedup_aligned,dedup_offset}' then
    perform _check_alignment(r.options, r.dedup_mode, r.dedup_for);
  end if;
  return r;
end
$$;
