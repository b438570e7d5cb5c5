-- _checked_schedule: validates the arguments of schedule, and returns them as they are stored.
--
-- Raises: JQ001 no such queue; JQ005 unknown option; JQ007 payload or headers too large; 22023; the
--         warning 01JQ1.
create or replace function _checked_schedule(inout given schedule, inout options jsonb)
language plpgsql
volatile
set search_path from current
as $$
declare
  target constant queue := _find_queue(given.queue);
  clock constant timestamptz := _now();
  retries record;
begin
  perform _check_schedule(given.name, given.misfire, given.misfire_window, given.overlap);
  perform _check_times(given.cron, given.every, given.timezone);
  perform _check_run_options(
    given.max_attempts, given.visibility_timeout, given.expires_in, given.retry_backoff,
    given.retry_factor, given.retry_delay, given.retry_max_delay, given.retry_jitter);
  if options ->> 'retry_for' is not null then
    retries := _retry_settings(
      options, coalesce(given.expires_in, target.expires_in), given.max_attempts,
      given.retry_backoff, given.retry_factor, given.retry_delay, given.retry_max_delay,
      given.retry_jitter);
    given.max_attempts := retries.max_attempts;
    given.retry_backoff := retries.retry_backoff;
    given.retry_factor := retries.retry_factor;
    given.retry_delay := retries.retry_delay;
    given.retry_max_delay := retries.retry_max_delay;
    given.retry_jitter := retries.retry_jitter;
    options := options - 'retry_for';
  end if;
  given.priority := coalesce(given.priority, 0);
  perform _check_job(target, given.payload, _tick_headers(given.headers, given.name, clock),
    given.priority, null, null);
  perform _check_group(given.group_key);
  perform _check_dedup(given.dedup_key, null, null, null, timed => false);
  if target.policy <> 'standard' then
    perform _apply_policy(target, null, null, given.dedup_key, given.group_key);
  end if;
  perform _apply_job_options(target, options);
  if jsonb_strip_nulls(options) ?| '{external_id,dedup_aligned,dedup_offset}' then
    raise exception 'external_id, dedup_aligned and dedup_offset are not allowed in a schedule'
      using errcode = '22023';
  end if;
  options := nullif(jsonb_strip_nulls(options), '{}');

  if _fixed_interval(given.every) is distinct from (
    select s.every from schedule s where s.name = given.name)
  then
    perform _check_period('every', given.every);
  elsif _has_months(given.every) then
    -- Earlier releases accepted months. An error would fail every deployment that repeats the call.
    raise warning 'schedule "%" keeps a fixed interval that does not follow the calendar',
      given.name
      using errcode = '01JQ1', hint = 'Replace every with cron => ''@monthly'' or ''@yearly''.';
  end if;
  given.times := _parse_cron(given.cron);
  given.every := _fixed_interval(given.every);
  given.timezone := case when given.cron is not null then coalesce(given.timezone, 'UTC') end;
  given.misfire_window := _misfire_window(given.misfire, _fixed_interval(given.misfire_window));
  given.misfire := coalesce(given.misfire, 'one');
  given.overlap := coalesce(given.overlap, 'allow');
  given.visibility_timeout := _fixed_interval(given.visibility_timeout);
  given.expires_in := _fixed_interval(given.expires_in);
  given.retry_delay := _fixed_interval(given.retry_delay);
  given.retry_max_delay := _fixed_interval(given.retry_max_delay);
  perform _check_schedule_runs(given, clock);
end
$$;
