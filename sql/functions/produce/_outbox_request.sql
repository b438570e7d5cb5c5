-- _outbox_request: returns the request that the arguments of enqueue_outbox describe.
--
-- Raises: 22023 for a link or a value of the wrong type.
create or replace function _outbox_request(payload jsonb, headers jsonb, options jsonb)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  r job_request;
  key text;
  value text;
begin
  r.payload := payload;
  r.headers := headers;
  r.options := '{}';
  if options = '{}' then
    return r;
  elsif jsonb_typeof(options) <> 'object' then
    raise exception 'options must be a JSON object' using errcode = '22023';
  elsif options ?| '{parent_id,depends_on,on_dead}' then
    raise exception 'parent_id, depends_on and on_dead are not allowed in an outbox'
      using errcode = '22023', hint = 'Send one job whose handler adds the linked jobs.';
  end if;
  begin
    for key, value in select * from jsonb_each_text(options) loop
      case key
        when 'priority' then r.priority := value::integer;
        when 'delay' then r.delay := _duration_option(options, key);
        when 'run_at' then r.run_at := value::timestamptz;
        when 'max_attempts' then r.max_attempts := value::integer;
        when 'visibility_timeout' then r.visibility_timeout := _duration_option(options, key);
        when 'expires_in' then r.expires_in := _duration_option(options, key);
        when 'retry_backoff' then r.retry_backoff := value;
        when 'retry_factor' then r.retry_factor := value::double precision;
        when 'retry_delay' then r.retry_delay := _duration_option(options, key);
        when 'retry_max_delay' then r.retry_max_delay := _duration_option(options, key);
        when 'retry_jitter' then r.retry_jitter := value::numrange;
        when 'group_key' then r.group_key := value;
        when 'dedup_key' then r.dedup_key := value;
        when 'dedup_mode' then r.dedup_mode := value;
        when 'dedup_for' then r.dedup_for := _duration_option(options, key);
        when 'dedup_max_wait' then r.dedup_max_wait := _duration_option(options, key);
        else r.options := r.options || jsonb_build_object(key, options -> key);
      end case;
    end loop;
  exception when data_exception then
    raise exception 'invalid option %', key using errcode = '22023', detail = left(sqlerrm, 200);
  end;
  return r;
end
$$;
