-- _successor: returns the latest dead letter or replay that succeeds a job, or null. That job may
-- have ended since.
--
-- Notes:  Each successor has a copy of the job's first error; see _link_dead_letter.
create or replace function _successor(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select max(x.job_id)
    from (
      select e.job_id from job_error e
      where e.failed_job_id = _successor.job_id and e.failed_job_id <> e.job_id
      offset 0
    ) x);
end
$$;
