-- _released_failures: returns how many of a job's latest retries had an error and used no attempt.
--
-- Notes:  Such a failure sets last_error, so a caller can skip a job that has none. The failures of
--         steps do not count, because their jobs are documented as not retrying.
create or replace function _released_failures(job_id bigint)
returns integer
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return coalesce((select r.failures from retry_state r where r.job_id = job_id), 0);
end
$$;
