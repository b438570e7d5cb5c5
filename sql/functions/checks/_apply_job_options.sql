-- _apply_job_options: validates the `options` of a job, and returns the queue's settings with the
-- values that the options override.
--
-- Raises: as _check_other_job_options, _duration_option, _retry_for_option and
--         _follow_up_request; JQ001 no such queue for on_failure; JQ007 result too large.
-- Notes:  Every function that accepts job options calls this one, unless they are empty.
create or replace function _apply_job_options(target queue, options jsonb)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  on_failure constant jsonb := nullif(options -> 'on_failure', 'null');
  retry_for interval;
begin
  -- Most jobs have only the options that this function checks itself.
  if _without_keys(options, '{keep_done,retry_for,on_failure,external_id}') <> '{}' then
    perform _check_other_job_options(options);
  elsif options ? 'external_id' then
    if not _is_valid_external_id(options -> 'external_id') then
      perform _check_other_job_options(options); -- Raises the error, unless the id is null.
    end if;
  end if;

  if options ? 'keep_done' then
    -- A duration of zero turns off the queue's history for this job.
    target.keep_done := nullif(
      coalesce(_duration_option(options, 'keep_done', forever => true), target.keep_done), '0');
  end if;
  retry_for := case when options ? 'retry_for' then _duration_option(options, 'retry_for') end;
  if not _is_valid_retry_for(retry_for) then
    perform _retry_for_option(options); -- Raises the error.
  end if;

  if on_failure is not null then
    if not _is_plain_follow_up(on_failure) then
      perform _follow_up_request(on_failure);
    end if;
    -- A caller that passes no target checks only the form. The job's own queue exists.
    if on_failure ->> 'queue' <> target.name then
      perform from queue q where q.name = (on_failure ->> 'queue') collate "C" and q.current;
      if not found then
        perform _reject_follow_up_queue(on_failure ->> 'queue');
      end if;
    end if;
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
  return target;
end
$$;
