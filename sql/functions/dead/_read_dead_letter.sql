-- _read_dead_letter: returns the dead job that a dead letter describes. Its id is that of
-- _replayed_id.
--
-- Raises: JQ001 if the job's queue was dropped; JQ007 if the payload exceeds its current
--         max_payload; 22023 for invalid values. DETAIL names the dead letter.
-- Notes:  Any producer can enqueue a job that looks like a dead letter, so all values are checked.
--         The job gets a version that has its inherited settings, so that they do not become its
--         own. Otherwise it gets the current version, and its own values where that differs.
--         A dead letter from before release 0004 has no restore_data, and gets the current values.
create or replace function _read_dead_letter(letter_id bigint)
returns dead_job
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  letter constant jsonb := (select j.payload from job j where j.id = letter_id);
  origin queue;
  saved record;
  had record;
  own jsonb := '{}'::jsonb;
  matching queue;
  dead dead_job;
  detail text;
  hint text;
begin
  origin := _find_queue(letter ->> 'queue');
  if letter ? 'options' then
    origin := _apply_job_options(origin, letter -> 'options');
  end if;
  select * into saved
  from jsonb_to_record(letter -> 'restore_data') r (
    priority integer, enqueued_at timestamptz, run_at timestamptz, token bigint, redrives integer,
    on_dead text, keep_done interval, expires_in interval, max_attempts integer,
    visibility_timeout interval, retry_backoff text, retry_factor double precision,
    retry_delay interval, retry_max_delay interval, retry_jitter numrange);
  dead.payload := letter -> 'payload';
  dead.headers := nullif(letter -> 'headers', 'null');
  dead.priority := coalesce(saved.priority, 0);
  perform _check_job(origin, dead.payload, dead.headers, dead.priority, null, saved.enqueued_at);
  perform _check_run_time(saved.run_at, null);
  perform _check_run_options(
    saved.max_attempts, saved.visibility_timeout, saved.expires_in, saved.retry_backoff,
    saved.retry_factor, saved.retry_delay, saved.retry_max_delay, saved.retry_jitter);
  perform _check_choice('on_dead', nullif(saved.on_dead, 'declared'), '{run,cancel,hold}');

  if letter ? 'restore_data' then
    had := _letter_settings(letter, origin);
    select v.* into matching
    from (
      select * from queue q where q.id = origin.id order by q.current desc, q.version desc offset 0
    ) v
    where _job_settings(v, had.own) = had.applied
    limit 1;
    own := had.own;
  end if;
  if matching.id is not null then
    origin := matching;
  elsif letter ? 'restore_data' and saved.expires_in is null and origin.expires_in is not null then
    -- A job has no value of its own for "never", so it needs a version without an expiry.
    select q.* into origin
    from (select * from queue v where v.id = origin.id offset 0) q
    order by q.expires_in is null desc, q.version desc
    limit 1;
  end if;
  -- An own value is stored even if it equals the queue's.
  origin := jsonb_populate_record(origin, (
    select coalesce(jsonb_object_agg(k, null), '{}') from jsonb_object_keys(own) k));
  dead.id := _replayed_id(letter_id);
  -- A higher epoch is that of another installation, from which the dead letter was imported.
  dead.token := case
    when dead.id is not null and saved.token >> 32 <= coalesce(pg_sequence_last_value('epoch'), 0)
    then _set_started(saved.token, false) else 0 end;
  dead.queue_id := origin.id;
  dead.settings := origin.version;
  dead.group_key := coalesce(
    letter ->> 'group_key', case when _policy_serializes(origin.policy) then '' end);
  dead.error := left(letter ->> 'error', 8192);
  dead.enqueued_at := coalesce(saved.enqueued_at, _now());
  dead.redrives := case when saved.redrives between 0 and 1e9 then saved.redrives end;
  dead.run_at := greatest(saved.run_at, _now());
  dead.reason := case when saved.run_at is null then 'failed' else 'parent died' end;
  dead.on_dead := saved.on_dead;
  dead.keep_done := case when letter ? 'restore_data'
    then nullif(_duration_option(letter -> 'restore_data', 'keep_done', forever => true), '0')
    else origin.keep_done end;
  dead.expires_in := nullif(_fixed_interval(saved.expires_in), origin.expires_in);
  dead.max_attempts := nullif(saved.max_attempts, origin.max_attempts);
  dead.visibility_timeout :=
    nullif(_fixed_interval(saved.visibility_timeout), origin.visibility_timeout);
  dead.retry_backoff := nullif(saved.retry_backoff, origin.retry_backoff);
  dead.retry_factor := nullif(saved.retry_factor, origin.retry_factor);
  dead.retry_delay := nullif(_fixed_interval(saved.retry_delay), origin.retry_delay);
  dead.retry_max_delay := nullif(_fixed_interval(saved.retry_max_delay),
    case when not own ? 'retry_max_delay'
      then _max_retry_delay(dead.retry_delay, null, origin) end);
  dead.retry_jitter := nullif(saved.retry_jitter, origin.retry_jitter);
  return dead;
exception
  when invalid_parameter_value or sqlstate 'JQ000' then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate, hint = hint,
        detail = concat_ws(': ', format('letter %s', letter_id), nullif(detail, ''));
  when data_exception then
    raise exception 'restore_data has an invalid value'
      using errcode = '22023', detail = format('letter %s', letter_id);
end
$$;
