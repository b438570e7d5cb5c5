-- _reset_steps: deletes the steps, waits and received signals of a job that is being replaced, and
-- returns the job. If it was waiting, it is due now instead of at the deadline of the wait.
--
-- Locks:  those rows, for which it can wait for a sweep; as _register_producer.
-- Notes:  No flag on the job saves the lookup, because a signal does not change the job's row.
create or replace function _reset_steps(replaced job)
returns job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  waiting boolean;
  stamp timestamptz;
  times record;
begin
  delete from step_failure f where f.job_id = replaced.id;
  select bool_or(s.signal is not null and s.outcome is null) into waiting
  from job_step s where s.job_id = replaced.id;
  if waiting is null then
    return replaced;
  end if;
  delete from job_step s
  where s.job_id = replaced.id and not (s.depth = 0 and s.is_signal and s.outcome is null);
  -- The row by which sweeps found the remaining signals may have been deleted.
  update job_step s set sweep_at = _now() where s.job_id = replaced.id and s.sweep_at is null;
  delete from job_wait w where w.job_id = replaced.id;
  if waiting then
    stamp := _register_producer(replaced.lane_id);
    if coalesce(nullif(replaced.run_at, 'infinity'), replaced.resume_at) > stamp then
      times := _make_due(replaced.run_at, replaced.resume_at, stamp);
      replaced.run_at := times.run_at;
      replaced.resume_at := times.resume_at;
    end if;
  end if;
  return replaced;
end
$$;
