-- get_progress: returns the progress of a job.
--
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

comment on function get_progress is $comment$
Returns the progress that `heartbeat` last stored for a live, dead or done job, in any attempt.

Returns null if there is none or the job does not exist.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.heartbeat(job_id => 1, token => 1, progress => '{"sent": 40}');
  select pgq_sql.get_progress(job_id => 1);
  -- {"sent": 40}
$comment$;
