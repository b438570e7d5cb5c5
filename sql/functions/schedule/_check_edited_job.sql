-- _check_edited_job: rejects an edit of a schedule that would make its ticks fail.
--
-- Raises: 22023; JQ007 payload or headers too large.
-- Notes:  Only changes are checked, so that a schedule that already fails can be paused.
create or replace function _check_edited_job(before schedule, edited schedule)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if (edited.max_attempts, edited.visibility_timeout, edited.expires_in, edited.retry_backoff,
      edited.retry_factor, edited.retry_delay, edited.retry_max_delay, edited.retry_jitter)
    is distinct from
    (before.max_attempts, before.visibility_timeout, before.expires_in, before.retry_backoff,
      before.retry_factor, before.retry_delay, before.retry_max_delay, before.retry_jitter)
  then
    perform _check_run_options(
      edited.max_attempts, edited.visibility_timeout, edited.expires_in, edited.retry_backoff,
      edited.retry_factor, edited.retry_delay, edited.retry_max_delay, edited.retry_jitter);
  end if;
  if (edited.payload, edited.headers, edited.priority)
    is distinct from (before.payload, before.headers, before.priority)
  then
    -- The queue may be created later. Until then, doctor reports the schedule.
    perform _check_job(q, edited.payload, _tick_headers(edited.headers, edited.name, _now()),
      edited.priority, null, null)
    from queue q where q.name = edited.queue and q.current;
  end if;
  perform _check_group(nullif(edited.group_key, before.group_key));
  perform _check_dedup(
    nullif(edited.dedup_key, before.dedup_key), null, null, null, timed => false);
end
$$;
