-- _check_schedule_record: validates the fields of a schedule in an export.
--
-- Raises: 22023, or the error of a failed conversion; JQ005 for an unknown option.
-- Notes:  An UPDATE of the view schedules can store any positive interval and misfire_window.
create or replace function _check_schedule_record(fields jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  s constant schedule := jsonb_populate_record(null::schedule, fields);
begin
  perform _check_queue_name(s.queue);
  perform _check_schedule(s.name, s.misfire,
    case when s.misfire_window > '0' then greatest(s.misfire_window, '1 s')
      else s.misfire_window end,
    s.overlap);
  perform _check_times(
    s.cron, case when s.every > '0' then greatest(s.every, '1 s') else s.every end, s.timezone);
  perform _check_period('every', s.every);
  perform _check_run_options(s.max_attempts, s.visibility_timeout, s.expires_in, s.retry_backoff,
    s.retry_factor, s.retry_delay, s.retry_max_delay, s.retry_jitter);
  perform _check_group(s.group_key);
  perform _check_dedup(s.dedup_key, null, null, null, timed => false);
  perform _apply_job_options(null, nullif(fields -> 'options', 'null'));
  if not _is_valid_priority(s.priority) or jsonb_typeof(s.headers) <> 'object' then
    raise exception 'field "priority" or "headers" has an invalid value' using errcode = '22023';
  end if;
end
$$;
