-- _pending_wait: returns the wait that has neither its signal nor reached its deadline, if the job
-- has one. sets_run_time says whether the job is due at the time that this wait chose.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A job keeps its wait when it is rescheduled, or fails in an attempt that began early, so
--         only the run time shows the cause. _release_to_wait sets it just after the deadline, or
--         100 years ahead. Reads the job's steps, of which there are at most 1,000.
create or replace function _pending_wait(job_id bigint, due timestamptz, clock timestamptz)
returns table (name text, signal text, deadline timestamptz, sets_run_time boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select s.name collate "default", s.signal collate "default", s.deadline,
    case when s.deadline is null then due > s.created_at + interval '99 years'
      else due between s.deadline - interval '1 second' and s.deadline + interval '1 second' end
  from job_step s
  where s.job_id = _pending_wait.job_id and s.depth = 0 and not s.is_signal
    and s.signal is not null and s.outcome is null and (s.deadline <= clock) is not true
    and not exists (
      select from job_step x
      where x.job_id = s.job_id and x.depth = 0 and x.is_signal and x.name = s.signal
        and x.outcome is null
      offset 0)
  order by 4 desc, s.created_at desc, s.name
  limit 1;
end
$$;
