-- _reset_steps: deletes the steps, waits and signals of a job that is being replaced, and returns
-- the job. If it was waiting, it is due now instead of at the deadline of the wait.
--
-- Locks:  those rows, for which it can wait for a sweep; as _register_producer.
-- Raises: the warning 01JQ1 if no wait has taken one of the signals.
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
  unused bigint;
  stamp timestamptz;
  times record;
begin
  delete from step_failure f where f.job_id = replaced.id;
  select bool_or(s.signal is not null and s.outcome is null),
    count(*) filter (where s.is_signal and s.outcome is null)
  into waiting, unused
  from job_step s where s.job_id = replaced.id;
  if waiting is null then
    return replaced;
  end if;
  if unused > 0 then
    raise warning 'the replacement deleted signals that the job had not received'
      using errcode = '01JQ1',
        detail = format('job %s, signals: %s', replaced.id, unused),
        hint = 'Send them again if they also apply to the new payload.';
  end if;
  delete from job_step s where s.job_id = replaced.id;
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
