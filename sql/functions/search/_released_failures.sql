-- _released_failures: returns how often in a row a job has failed without using an attempt, either
-- in the retries that its consumer counts or in a step that has its own attempts.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Both kinds of failure set last_error, so a caller can skip a job that has none.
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
  return greatest(
    0,
    (select r.failures from retry_state r where r.job_id = job_id),
    (
      select max(f.attempts)
      from step_failure f
      where f.job_id = job_id and f.depth = 0 and not f.is_final
        -- A step that has succeeded since keeps its row.
        and not exists (
          select from job_step s
          where s.job_id = f.job_id and s.depth = 0 and not s.is_signal and s.name = f.name
          offset 0)));
end
$$;
