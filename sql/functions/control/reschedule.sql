-- reschedule: changes the run time of a job that is not running.
--
-- Locks:  the job's row; a producer's locks in its lane (_register_producer); as _set_run_time.
-- Raises: as _new_run_time; 22023 if job_id is null.
-- Notes:  The loop retries if a producer replaces the job concurrently.
create or replace function reschedule(
  job_id bigint,
  run_at timestamptz default null,
  delay interval default null
)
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
  wanted timestamptz;
  subject job;
  state text;
begin
  perform _check_caller('reschedule');
  wanted := _new_run_time(run_at, delay);
  perform _apply_job_replacement(job_id);
  loop
    select j.* into subject
    from job j where j.id = reschedule.job_id and j.lease_until is null
    for no key update;
    if found then
      perform _set_run_time(subject, wanted);
      return 'rescheduled';
    end if;
    state := _job_state(job_id);
    exit when state in ('running', 'gone');
  end loop;
  return state;
end
$$;

comment on function reschedule is $comment$
Changes the run time of a job that is not running.

Pass exactly one of `run_at` and `delay`. The job's `expires_in` counts from the new time. A job
that is suspended or waits for another job stays so. A job that holds its group's only slot keeps
it; any other joins its group at the new time.

Returns `rescheduled`, `running` or `gone`. A job with an expired lease counts as running until it
is swept.

Arguments:
  job_id: The id of the job.
  run_at: The new run time. A past time means now, and does not change a job that is already due.
  delay: The new run time as an interval from now, 0 to 9007199254740 ms.

Errors: 22023.

Example:
  select pgq_sql.reschedule(job_id => 2, delay => '1 hour');
  -- rescheduled
$comment$;
