-- _reschedule_batch: reschedules those of the given jobs that still match a filter.
--
-- Locks:  as _lock_jobs and reschedule; none in a dry run.
-- Raises: nothing.
create or replace function _reschedule_batch(
  filter jsonb,
  ids bigint[],
  dry_run boolean,
  run_at timestamptz
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  selected bigint[] := ids;
begin
  if not dry_run then
    selected := _lock_jobs(ids, descendants => false);
    selected := _still_matching(filter, selected);
  end if;
  foreach job_id in array selected loop
    outcome := case
      when not dry_run then reschedule(job_id, run_at)
      -- A job with an expired lease matches as ready.
      when _job_state(job_id) = 'running' then 'running'
      else 'rescheduled'
    end;
    return next;
  end loop;
end
$$;
