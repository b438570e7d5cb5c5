-- get_progress: returns the progress of a job.
--
-- Locks:  none.
-- Raises: as get_job.
-- Notes:  A worker, which may not call get_job, needs this to continue an earlier attempt.
create or replace function get_progress(job_id bigint)
returns jsonb
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (select j.progress from get_job(job_id) j);
end
$$;

comment on function get_progress is
  'Returns the progress that heartbeat last stored for a live, dead or retained job, in any '
  'attempt. Returns null if there is none or the job does not exist.';
