-- get_retry_state: returns what save_retry_state has stored for a job.
--
-- Raises: 22023 if job_id is null.
-- Notes:  The row of a deleted job remains until a sweep, and is not returned.
create or replace function get_retry_state(job_id bigint)
returns table (retries integer, failures integer, state jsonb)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
begin
  perform _check_not_null('job_id', get_retry_state.job_id);
  return query
  select s.retries, s.failures, s.state
  from retry_state s
  where s.job_id = get_retry_state.job_id
    and exists (select from _stored_job(get_retry_state.job_id, clock));
end
$$;

comment on function get_retry_state is $comment$
Returns what `save_retry_state` has stored for a live, dead or done job, or no row.

`failures` is the number of the latest retries that had an error.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.save_retry_state(job_id => 1, token => 1, retries => 1, error => 'timeout');
  select retries, failures from pgq_sql.get_retry_state(job_id => 1);
  -- 1 | 1
$comment$;
