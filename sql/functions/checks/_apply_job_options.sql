-- _apply_job_options: validates the `options` of a job, and returns the queue's settings with the
-- values that the options override.
--
-- Locks:  none.
-- Raises: as _check_options, _check_job_option, _duration_option, _retry_for_option and
--         _follow_up_request; JQ001 no such queue for on_failure; JQ007 result too large.
-- Notes:  Every function that accepts job options calls this one, unless they are empty.
create or replace function _apply_job_options(target queue, options jsonb)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  unknown constant jsonb :=
    case jsonb_typeof(options) when 'object' then options - _job_option_names() else options end;
begin
  if unknown <> '{}' then
    perform _check_options(unknown);
  end if;
  if options ? 'keep_done' then
    target.keep_done := nullif(
      coalesce(_duration_option(options, 'keep_done', forever => true), target.keep_done), '0');
  end if;
  if options ? 'keep_dead' then
    perform _duration_option(options, 'keep_dead', forever => true);
  end if;
  if options ? 'max_run_time' then
    perform _check_lease('max_run_time', _duration_option(options, 'max_run_time'));
  end if;
  -- A valid external id is common enough to skip the statement below.
  if options - '{keep_done,external_id}'::text[] <> '{}'
    or not _is_valid_external_id(options -> 'external_id')
  then
    perform _check_job_option(o.key, o.value) from jsonb_each(options) o where o.value <> 'null';
    if options ? 'retry_for' then
      perform _retry_for_option(options);
    end if;
    if options -> 'on_failure' <> 'null' then
      perform _follow_up_request(options -> 'on_failure');
      perform _find_queue(options #>> '{on_failure,queue}') where target.id is not null;
    end if;
    if options -> 'child_results' <> 'null' then
      perform from jsonb_array_elements(options -> 'child_results') c
      where octet_length((c -> 'result')::text) > target.max_payload;
      if found then
        raise exception 'a result in child_results is too large'
          using errcode = 'JQ007',
            hint = 'The limit is the queue''s max_payload. Store large results elsewhere.';
      end if;
    end if;
  end if;
  return target;
end
$$;
