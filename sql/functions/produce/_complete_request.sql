-- _complete_request: runs the stages of enqueue that check and resolve a request, and returns it.
-- The caller has applied _apply_job_options.
--
-- Raises: as _check_job and _resolve_request.
create or replace function _complete_request(target queue, request job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
begin
  request.priority := coalesce(request.priority, 0);
  perform _check_job(
    target, request.payload, request.headers, request.priority, request.delay, request.run_at);
  return _resolve_request(target, request);
end
$$;
