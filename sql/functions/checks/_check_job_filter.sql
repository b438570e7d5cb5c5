-- _check_job_filter: validates a filter of find_jobs.
--
-- Raises: JQ005 unknown key; 22023 invalid value; JQ001 no such queue.
-- Notes:  No key is ignored, because a mistake must not select more jobs than the caller intended.
create or replace function _check_job_filter(filter jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  types constant jsonb := '{
    "queue": ["string"],
    "state": ["string", "array"],
    "payload_has": ["object", "array", "string", "number", "boolean"],
    "arguments": ["object"],
    "any_argument": ["string", "number", "boolean"],
    "headers_has": ["object"],
    "error_has": ["string"],
    "error_pattern": ["string"],
    "reason": ["string"],
    "ids": ["array"],
    "parent_id": ["number", "string"],
    "external_id": ["string"],
    "dedup_key": ["string"],
    "task": ["string"],
    "needs_task": ["string"],
    "group_key": ["string"],
    "worker": ["string"],
    "older_than": ["string"],
    "newer_than": ["string"],
    "ended_within": ["string"]
  }'::jsonb;
  key text;
  value jsonb;
  age interval;
begin
  if jsonb_typeof(filter) is distinct from 'object' then
    raise exception 'filter must be a JSON object' using errcode = '22023';
  end if;
  for key, value in select * from jsonb_each(filter) loop
    if not types ? key then
      raise exception 'unknown filter key'
        using errcode = 'JQ005',
          detail = format('key "%s"', left(key, 200)),
          hint = format('Valid keys are: %s.',
            (select string_agg(k, ', ' order by k) from jsonb_object_keys(types) k));
    elsif not types -> key ? jsonb_typeof(value) then
      raise exception 'filter key % must not be a JSON %', key, jsonb_typeof(value)
        using errcode = '22023', hint = format('Valid types are: %s.', types -> key);
    elsif key in ('any_argument', 'arguments', 'dedup_key', 'error_has', 'needs_task', 'state',
        'task')
      and value in ('""', '[]', '{}')
    then
      raise exception 'filter key % must not be empty', key using errcode = '22023';
    elsif key = 'ids' and jsonb_array_length(value) > 1000 then
      raise exception 'filter key ids must not have more than 1000 elements'
        using errcode = '22023', detail = format('%s elements', jsonb_array_length(value));
    elsif key in ('ids', 'parent_id') then
      if exists (
        select from jsonb_array_elements('[]' || value) e, _id_as_number(e) id
        where case when id::text ~ '^-?[0-9]+$' then abs(id::numeric) > 9223372036854775807
          else true end)
      then
        raise exception 'filter key % accepts only job ids', key
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200));
      end if;
    elsif key = 'arguments' then
      if exists (
        select from jsonb_each(value) a (name, wanted)
        where a.name = '' or not types -> 'any_argument' ? jsonb_typeof(a.wanted))
      then
        raise exception 'filter key arguments must map names to strings, numbers or booleans'
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200)),
            hint = 'To match an object, an array or null, use payload_has.';
      end if;
    elsif key = 'queue' then
      perform _check_filter(filter ->> key, null);
    elsif key = 'state' then
      perform _check_choice('state', coalesce(s, 'null'), _state_names() || _substate_names())
      from jsonb_array_elements_text('[]' || value) s;
    elsif key in ('older_than', 'newer_than', 'ended_within') then
      begin
        age := (filter ->> key)::interval;
      exception when data_exception then
        raise exception 'filter key % must be an interval', key
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200));
      end;
      perform _check_duration(key, age);
    end if;
  end loop;
end
$$;
