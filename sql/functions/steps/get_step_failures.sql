-- get_step_failures: returns the steps of a job that have used some of their own attempts.
--
-- Raises: 22023 if job_id is null.
create or replace function get_step_failures(job_id bigint)
returns table (
  name text,
  outcome text,
  attempts integer,
  max_attempts integer,
  followed boolean,
  exception text,
  message text,
  data jsonb,
  failed_at timestamptz
)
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
  perform _check_not_null('job_id', get_step_failures.job_id);
  return query
  select f.name collate "default",
    case when f.is_final then 'failed'
      when exists (
        select from job_step s
        where s.job_id = f.job_id and s.depth = f.depth and not s.is_signal and s.name = f.name
        offset 0) then 'saved'
      else 'retrying' end,
    f.attempts, f.max_attempts, f.is_followed, f.exception, f.message, f.data, f.failed_at
  from step_failure f
  where f.job_id = get_step_failures.job_id
    and exists (select from _stored_job(get_step_failures.job_id, clock))
  order by f.failed_at, f.name;
end
$$;

comment on function get_step_failures is $comment$
Returns the steps of a job for which `fail_step` has recorded a failure, oldest failure first.

`outcome` is `retrying`, `failed`, or `saved` if a later attempt has succeeded. `followed` says that
a step or wait began after the step had failed for good, so that a redrive keeps the failure. The
last four columns describe the last failed attempt.

Arguments:
  job_id: A live, dead or done job. A dead letter also has the failures of the job that died.

Errors: 22023.

Example:
  select pgq_sql.fail_step(job_id => 1, token => 1, name => 'ship', max_attempts => 3);
  select name, outcome, attempts from pgq_sql.get_step_failures(job_id => 1);
  -- ship | retrying | 1
$comment$;
