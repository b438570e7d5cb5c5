-- dead_letter_job: dead-letters a job that is not running, and its descendants.
--
-- Locks:  as _lock_jobs, _record_errors and _dead_letter_jobs.
-- Raises: 22023 for a null job_id.
-- Notes:  A job that is already running is not locked, so that its worker does not wait.
create or replace function dead_letter_job(job_id bigint, error text default 'failed')
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _check_caller('dead_letter_job');
  perform _apply_job_replacement(job_id);
  if _job_state(job_id) = 'running' then
    return 'running';
  end if;
  if not job_id = any (_lock_jobs(array[job_id], descendants => true)) then
    return 'gone';
  elsif _job_state(job_id) = 'running' then
    return 'running';
  end if;
  perform _record_errors(array[job_id], array[error]) where error is not null;
  perform _dead_letter_jobs(array[job_id], 'failed', array[error]);
  return 'dead';
end
$$;

comment on function dead_letter_job is $comment$
Dead-letters a ready, scheduled, waiting or suspended job without a claim.

The effects on the job's group, tree and dedup key are those of `dead_letter`.

Returns `dead`, or `gone` if there is no such live job. Returns `running` and changes nothing if the
job is running. A job with an expired lease counts as running until it is swept.

Arguments:
  job_id: The id of the job.
  error: The error to record. Null keeps the job's last error.

Errors: 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'the account was closed');
  -- dead
$comment$;
