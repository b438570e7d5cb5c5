-- _apply_item: validates an element of the option `items`, and returns the request with the values
-- that the element overrides.
--
-- Raises: 22023, JQ001, JQ005.
create or replace function _apply_item(r job_request, item jsonb)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  options jsonb;
begin
  if jsonb_typeof(item) <> 'object' then
    raise exception 'an element of items must be a JSON object or null' using errcode = '22023';
  end if;
  options := item - '{max_attempts,parent_id,dedup_mode,dedup_for,dedup_max_wait}'::text[];
  perform _apply_job_options(null, options);
  if options -> 'on_failure' <> 'null' then
    perform _find_queue(options #>> '{on_failure,queue}');
  end if;
  r.options := r.options
    || options - array(select o.key from jsonb_each(options) o where o.value = 'null');
  if item -> 'max_attempts' <> 'null'
      and not _is_number_between(item -> 'max_attempts', 1, _max_integer(), whole => true)
    or item -> 'parent_id' <> 'null'
      and not _is_number_between(
        _id_as_number(item -> 'parent_id'), 1, 9223372036854775807, whole => true)
  then
    raise exception 'max_attempts and parent_id must be positive integers' using errcode = '22023';
  end if;
  r.max_attempts := coalesce((item ->> 'max_attempts')::numeric::integer, r.max_attempts);
  r.parent_id := coalesce((item ->> 'parent_id')::numeric::bigint, r.parent_id);
  if item ?| '{dedup_mode,dedup_for,dedup_max_wait}' then
    r.dedup_mode := coalesce(item ->> 'dedup_mode', r.dedup_mode);
    if _duration_option(item, 'dedup_for') is not null then
      -- As written, because _check_alignment rejects months.
      r.dedup_for := (item ->> 'dedup_for')::interval;
    end if;
    r.dedup_max_wait := coalesce(_duration_option(item, 'dedup_max_wait'),
      case when coalesce(item ->> 'dedup_mode', 'debounce') = 'debounce' then r.dedup_max_wait end);
  end if;
  if num_nonnulls(r.dedup_mode, r.dedup_for, r.dedup_max_wait) > 0
    or r.options ?| '{dedup_aligned,dedup_offset}'
  then
    perform _check_alignment(r.options, r.dedup_mode, r.dedup_for),
      _check_dedup(r.dedup_key, r.dedup_mode, r.dedup_for, r.dedup_max_wait,
        timed => num_nonnulls(r.delay, r.run_at) > 0);
  end if;
  return r;
end
$$;
