-- _pass_wait_deadline: moves the deadline of a job's wait into the past.
--
-- Locks:  the wait's row in job_step.
-- Notes:  Only the test helpers of the Python package call this.
create or replace function _pass_wait_deadline(job_id bigint, name text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  update job_step s
  set deadline = s.created_at
  where s.job_id = _pass_wait_deadline.job_id and s.depth = 0 and not s.is_signal
    and s.name = _pass_wait_deadline.name collate "C";
end
$$;
