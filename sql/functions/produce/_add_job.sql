-- _add_job: runs the stages of enqueue that write, for a request that has passed _complete_request.
--
-- Locks:  as _take_job_keys, then as _insert_new_job.
-- Raises: as _take_job_keys and _insert_new_job.
create or replace function _add_job(
  target queue,
  request job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  keys constant record := _take_job_keys(target, request);
begin
  job_id := keys.job_id;
  outcome := keys.outcome;
  if outcome = 'inserted' then
    job_id := _insert_new_job(target, request, job_id);
  end if;
end
$$;
