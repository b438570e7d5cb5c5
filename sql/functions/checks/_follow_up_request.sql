-- _follow_up_request: validates the option on_failure, and returns the request that it describes.
--
-- Raises: 22023; JQ005 unknown key.
-- Notes:  The queue need not exist. A follow-up job has no key and no link, so that no other job
--         can absorb or delay it. It has no on_failure either, so that failures cannot loop.
create or replace function _follow_up_request(on_failure jsonb)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  r job_request;
  unknown text;
begin
  if jsonb_typeof(on_failure -> 'queue') is distinct from 'string'
    or jsonb_typeof(on_failure -> 'options') not in ('object', 'null')
    or jsonb_typeof(on_failure -> 'headers') not in ('object', 'null')
  then
    raise exception 'on_failure must be a JSON object with the name of a queue'
      using errcode = '22023', hint = 'Its headers and options must be JSON objects.';
  elsif not _fits(on_failure, _max_follow_up_bytes()) then
    raise exception 'on_failure must not exceed % bytes', _max_follow_up_bytes()
      using errcode = '22023';
  end if;
  begin
    r := jsonb_populate_record(r, on_failure);
  exception when data_exception then
    raise exception 'on_failure has an invalid value'
      using errcode = '22023', detail = left(sqlerrm, 200);
  end;
  select min(u.key) into unknown
  from (
    select jsonb_object_keys(on_failure - '{queue, headers, priority, delay, max_attempts,
      visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, options}'::text[])
    union all
    select jsonb_object_keys(r.options - _follow_up_option_names())
  ) u (key);
  if unknown is not null then
    raise exception 'on_failure does not accept "%"', left(unknown, 200)
      using errcode = 'JQ005',
        hint = concat_ws(' ', _setting_hint(unknown), format(
          'The options of a follow-up job are: %s.',
          array_to_string(_follow_up_option_names(), ', ')));
  end if;
  r.priority := coalesce(r.priority, 0);
  r.options := coalesce(r.options, '{}');
  if not _is_valid_priority(r.priority) then
    raise exception 'the priority of on_failure is out of range' using errcode = '22023';
  end if;
  perform _check_duration('delay', r.delay), _apply_job_options(null, r.options);
  r := _checked_request(r);
  if r.options ->> 'retry_for' is not null then
    r := _apply_retry_for(null, r);
  end if;
  return r;
end
$$;
