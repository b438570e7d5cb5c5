-- _prepare_request: validates a request as enqueue does, and returns it with the keys of the
-- queue's policy. The caller has applied _apply_job_options.
--
-- Locks:  none.
-- Raises: JQ007 payload or headers too large; 22023 invalid argument; as _warn_of_capped_delay.
create or replace function _prepare_request(target queue, request job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  keys record;
begin
  request.priority := coalesce(request.priority, 0);
  perform _check_job(
    target, request.payload, request.headers, request.priority, request.delay, request.run_at);
  request := _checked_request(request);
  if request.options ->> 'retry_for' is not null then
    request := _apply_retry_for(target, request);
  elsif num_nonnulls(request.retry_delay, request.retry_max_delay) > 0 then
    perform _warn_of_capped_delay(target, request.retry_delay, request.retry_max_delay);
  end if;
  if target.policy <> 'standard' then
    keys := _apply_policy(
      target, request.dedup_mode, request.dedup_for, request.dedup_key, request.group_key);
    request.dedup_key := keys.dedup_key;
    request.group_key := keys.group_key;
  end if;
  return request;
end
$$;
