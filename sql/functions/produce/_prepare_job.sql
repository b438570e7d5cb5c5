-- _prepare_job: validates a request as enqueue does, and applies its options and the queue's
-- policy. The results are the arguments of _insert_job_with_options.
--
-- Locks:  none.
-- Raises: JQ005 unknown option; JQ007 payload or headers too large; 22023 invalid argument.
-- Notes:  It writes nothing, so an exception block around it uses no transaction id.
create or replace function _prepare_job(inout target queue, inout request job_request)
language plpgsql
volatile
set search_path from current
as $$
declare
  keys record;
begin
  request.priority := coalesce(request.priority, 0);
  perform _check_job(
    target, request.payload, request.headers, request.priority, request.delay, request.run_at);
  if request.options <> '{}' then
    target := _apply_job_options(target, request.options);
  end if;
  request := _checked_request(request);
  if target.policy <> 'standard' then
    keys := _apply_policy(
      target, request.dedup_mode, request.dedup_for, request.dedup_key, request.group_key);
    request.dedup_key := keys.dedup_key;
    request.group_key := keys.group_key;
  end if;
end
$$;
