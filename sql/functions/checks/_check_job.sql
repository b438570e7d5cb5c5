-- _check_job: validates the payload, headers, priority and run time of a job.
--
-- Raises: JQ007 if the payload or headers are too large; otherwise 22023.
-- Notes:  Sizes are measured as JSON text, because a small stored value such as 1e131071 prints as
--         131,072 bytes.
create or replace function _check_job(
  target queue,
  payload jsonb,
  headers jsonb,
  priority integer,
  delay interval,
  run_at timestamptz
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  size integer;
begin
  if payload is null then
    raise exception 'payload must not be null'
      using errcode = '22023', hint = 'For an empty payload, use ''{}'' or ''null''::jsonb.';
  end if;
  size := octet_length(payload::text);
  if size > target.max_payload then
    raise exception 'payload is too large'
      using errcode = 'JQ007',
        detail = format('%s bytes as JSON text, queue "%s" accepts %s', size, target.name,
          target.max_payload),
        hint = 'Store it elsewhere and enqueue a reference, or raise the queue''s max_payload.';
  end if;
  if headers is not null then
    if jsonb_typeof(headers) <> 'object' then
      raise exception 'headers must be a JSON object' using errcode = '22023';
    end if;
    size := octet_length(headers::text);
    if size > target.max_payload then
      raise exception 'headers are too large'
        using errcode = 'JQ007',
          detail = format('%s bytes as JSON text, queue "%s" accepts %s', size, target.name,
            target.max_payload);
    end if;
  end if;
  if not _is_valid_priority(priority) then
    raise exception 'priority is out of range'
      using errcode = '22023',
        detail = format('priority = %s', priority),
        hint = 'The range is -32768 to 32767; higher runs first.';
  end if;
  perform _check_run_time(run_at, delay);
end
$$;
