-- suspend: prevents a job from being claimed until resume.
--
-- Locks:  the job's row; as _unpark_group_jobs.
-- Raises: 22023 for null.
-- Notes:  run_at becomes infinity, which claims never scan, so suspended jobs do not slow them. The
--         next job of the group may run. The loop retries if a producer replaces the job
--         concurrently.
create or replace function suspend(job_id bigint)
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
declare
  state text;
begin
  perform _check_caller('suspend');
  loop
    if _suspend_job(job_id) then
      return 'suspended';
    end if;
    state := _job_state(job_id);
    exit when state in ('suspended', 'running', 'gone');
  end loop;
  return state;
end
$$;

comment on function suspend is $comment$
Prevents a job from being claimed until `resume`.

The job can still expire. Returns `suspended` (also if it already was), `running` or `gone`. A job
with an expired lease counts as running until it is swept.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.suspend(job_id => 2);
  -- suspended
$comment$;
