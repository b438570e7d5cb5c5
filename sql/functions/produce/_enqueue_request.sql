-- _enqueue_request: does what enqueue does, for a request that was accepted earlier.
--
-- Locks:  as enqueue.
-- Raises: as enqueue, but not for the header `cost`, since no producer could correct it now.
create or replace function _enqueue_request(
  queue text,
  request job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue := _find_queue(queue);
  result record;
begin
  if request.options <> '{}' then
    target := _apply_job_options(target, request.options);
  end if;
  result := _add_job(target, _complete_request(target, request));
  job_id := result.job_id;
  outcome := result.outcome;
end
$$;
