-- _check_record: validates the fields of one export record; see _record_fields.
--
-- Raises: 22023, or the error of a failed conversion.
create or replace function _check_record(type text, fields jsonb, known text[], required text[])
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  given constant jsonb := jsonb_strip_nulls(fields - 'payload')
    || case when fields ? 'payload' then '{"payload": 0}'::jsonb else '{}' end;
  q queue;
  j job;
  t group_throttle;
  f step_failure;
  r retry_state;
  invalid text;
begin
  if fields - known <> '{}' then
    raise exception 'unknown field "%"',
      (select left(min(k), 200) from jsonb_object_keys(fields - known) k) using errcode = '22023';
  elsif not given ?& required then
    raise exception 'field "%" is missing',
      (select min(k) from unnest(required) k where not given ? k) using errcode = '22023';
  end if;

  if type in ('job', 'dead_job', 'done_job') then
    j := jsonb_populate_record(jsonb_populate_record(j, given -> 'restore_data'), given);
    invalid := case
      when not _is_valid_priority((given ->> 'priority')::integer) then 'priority'
      when jsonb_typeof(fields -> 'headers') <> 'object' then 'headers'
      when j.attempt not between num_nonnulls(j.lease_until) and 2147483646 then 'attempt'
      when j.token < 0 then 'token'
      when j.keep_done < '0' then 'keep_done'
      when not isfinite(j.enqueued_at) then 'enqueued_at'
      when octet_length(j.group_key) > 1000 then 'group_key'
      when j.on_dead not in ('run', 'cancel', 'hold', 'declared') then 'on_dead'
      when j.parent_id = j.id then 'parent_id'
      when type <> 'job' then null
      when not isfinite(coalesce(j.resume_at, j.run_at)) then 'run_at'
      when j.turn not between _turn_queued() and _turn_parked_dependency()
        or j.turn is null and j.group_key is not null
        or _is_parked(j.turn) and j.run_at <> 'infinity' then 'turn'
    end;
    if invalid is not null then
      raise exception 'field "%" has an invalid value', invalid using errcode = '22023';
    end if;
    if num_nonnulls(j.max_attempts, j.visibility_timeout, j.expires_in, j.retry_backoff,
      j.retry_factor, j.retry_delay, j.retry_max_delay, j.retry_jitter) > 0
    then
      perform _check_run_options(j.max_attempts, j.visibility_timeout, j.expires_in,
        j.retry_backoff, j.retry_factor, j.retry_delay, j.retry_max_delay, j.retry_jitter);
    end if;
  end if;

  case type
    when 'named_limit' then
      perform _check_limit_record(given);
    when 'queue' then
      q := jsonb_populate_record(q, given);
      perform _check_queue_name(given ->> 'queue');
      perform _check_queue_options(given -> 'options');
      perform (given ->> 'paused_until')::timestamptz;
      -- The id belongs to the source. Here it may name a queue with other groups.
      q.id := null;
      perform _apply_queue_settings(q, q, null, '{}');
    when 'group_setting' then
      perform jsonb_populate_record(null::group_setting, given);
    when 'group_starts' then
      t := jsonb_populate_record(t, given);
      perform _require_group_key(t.group_key);
      if (array_ndims(t.starts) = 1 and 0 < all (t.starts)
        and (select sum(n) from unnest(t.starts) n) <= unlimited()) is not true
      then
        raise exception 'field "starts" must be a list of positive integers'
          using errcode = '22023', detail = format('Their sum can be at most %s.', unlimited());
      elsif cardinality(t.started_at) <> cardinality(t.starts) or t.started_at <> array(
        select u.at from unnest(t.started_at) u (at) where isfinite(u.at) order by u.at)
      then
        raise exception 'field "started_at" must have one ascending time for each of "starts"'
          using errcode = '22023';
      end if;
    when 'dead_job' then
      perform _check_choice('reason', (jsonb_populate_record(null::dead_job, given)).reason,
        '{failed,max attempts exceeded,max crashes reached,expired,parent died,queue dropped}');
    when 'done_job' then
      perform _check_choice(
        'outcome', (jsonb_populate_record(null::done_job, given)).outcome, '{acked,cancelled}');
    when 'link' then
      perform _check_choice(
        'outcome', (jsonb_populate_record(null::link, given)).outcome, '{acked,dead,cancelled}');
    when 'external_id' then
      perform _check_job_option('external_id', given -> 'external_id'),
        jsonb_populate_record(null::job_external_id, given);
    when 'dedup_key' then
      perform jsonb_populate_record(null::dedup, given);
    when 'error' then
      perform jsonb_populate_record(null::job_error, given);
    when 'run_limit' then
      perform jsonb_populate_record(null::run_limit, given),
        _check_lease('max_run_time', _duration_option(given, 'max_run_time'));
    when 'retention' then
      perform jsonb_populate_record(null::job_retention, given),
        _duration_option(given, 'keep_dead', forever => true);
    when 'failure_hook' then
      perform jsonb_populate_record(null::failure_hook, given),
        _follow_up_request(fields -> 'on_failure');
    when 'step' then
      perform _check_step_record(fields);
    when 'step_failure' then
      f := jsonb_populate_record(f, fields);
      perform _check_step_name('name', f.name);
      if f.depth not between 0 and 1000000 or f.attempts not between 1 and 2147483646
        or f.max_attempts < 1 or not isfinite(f.failed_at) or f.is_followed and not f.is_final
      then
        raise exception 'a field of the failure has an invalid value' using errcode = '22023';
      end if;
    when 'retry_state' then
      r := jsonb_populate_record(r, given - 'state');
      -- The upper limit leaves room for adding the job's attempts.
      if r.failures not between 0 and least(r.retries, 1000000000) then
        raise exception 'a field of the retry state has an invalid value' using errcode = '22023';
      end if;
    when 'unpark' then
      perform jsonb_populate_record(null::passed_over, given);
    when 'schedule' then
      perform _check_schedule_record(fields);
    when 'subscription' then
      perform _check_pattern(given ->> 'pattern');
    else
      null;
  end case;
end
$$;
