-- _change_queued_batch: promotes, reschedules, suspends or resumes those of the given jobs that
-- still match a filter. Only reschedule uses run_at.
--
-- Locks:  as _lock_jobs, promote, reschedule, suspend and resume; none in a dry run.
create or replace function _change_queued_batch(
  action text,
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
    -- A job with an expired lease matches as ready, but counts as running.
    outcome := case action
      when 'promote' then case when dry_run then 'promoted' else promote(job_id) end
      when 'resume' then case when dry_run then 'resumed' else resume(job_id) end
      when 'reschedule' then case
        when not dry_run then reschedule(job_id, run_at)
        when _job_state(job_id) = 'running' then 'running'
        else 'rescheduled'
      end
      when 'suspend' then case
        when not dry_run then suspend(job_id)
        when _job_state(job_id) = 'running' then 'running'
        else 'suspended'
      end
    end;
    return next;
  end loop;
end
$$;
