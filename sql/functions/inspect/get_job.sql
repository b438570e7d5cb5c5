-- get_job: returns one live, dead or done job.
--
-- Raises: 22023 for null.
-- Notes:  A job moves between tables in one transaction, so it is never missed or returned twice.
create or replace function get_job(job_id bigint)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
begin
  perform _check_not_null('job_id', job_id);
  return query select a.* from all_jobs a where a.job_id = get_job.job_id;
end
$$;

comment on function get_job is $comment$
Returns a live, dead or done job as a row of `all_jobs`.

Returns no row if the job is no longer stored. The job's options include the queue's defaults. Retry
options are not kept for done jobs.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select queue, state, worker from pgq_sql.get_job(job_id => 1);
  -- emails | running | worker-1
$comment$;
