-- get_job_errors: returns the error history of one job.
--
-- Raises: 22023 for null.
-- Notes:  Each copy of a history belongs to a newer job, and only the newest can still be stored.
create or replace function get_job_errors(job_id bigint)
returns setof job_errors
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
declare
  holder bigint;
begin
  perform _check_not_null('job_id', job_id);
  select coalesce(max(x.job_id), get_job_errors.job_id) into holder
  from (
    select e.job_id from job_error e
    where e.failed_job_id = get_job_errors.job_id and e.failed_job_id <> e.job_id
    offset 0
  ) x;
  return query select e.* from job_errors e where e.job_id = holder order by e.number;
end
$$;

comment on function get_job_errors is $comment$
Returns the rows of `job_errors` for a job, oldest first.

If the job failed and went to a dead-letter queue, returns those of its dead letter, or of the job
that replayed the dead letter.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'connection refused');
  select attempt, error from pgq_sql.get_job_errors(job_id => 1);
  -- 1 | connection refused
$comment$;
