-- _sweep_side_rows: checks up to n entries of each side table, deletes those whose job is no longer
-- stored, and returns whether more may be due.
--
-- Locks:  as the functions that it calls, which skip locked rows.
-- Notes:  Links are deleted with their job, and _repair_job_links deletes those that were locked.
create or replace function _sweep_side_rows(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  return true = any (array[
    _sweep_discarded_jobs(n),  -- It makes rows due, so it comes first.
    _sweep_errors(n), _sweep_run_limits(n), _sweep_external_ids(n), _sweep_suspects(n),
    _sweep_attempt_starts(n), _sweep_group_limits(n), _sweep_steps(n), _sweep_crash_counts(n),
    _sweep_stopping_leases(n), _sweep_stopped_attempts(n),
    _sweep_side_table('step_failure', n),
    _sweep_side_table('retry_state', n),
    -- These options apply only to a job that is dead or can still die.
    _sweep_side_table('job_retention', n, '6 hours', '{live,dead,cancelled}'),
    _sweep_side_table('failure_hook', n, '6 hours', '{live,dead,cancelled}'),
    -- A redriven job gets a new hint when it is parked again.
    _sweep_side_table('parked_rank', n, '6 hours', '{live,cancelled}'),
    _sweep_side_table('follow_up', n, '24 hours', other_id => 'letter_id')]);
end
$$;
