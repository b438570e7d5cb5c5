-- _end_wait: records the outcome of a wait and the signal that ended it, which is now delivered.
-- It returns false and changes nothing if a sweep has locked one of the two rows.
--
-- Locks:  the rows of the wait and its signal (SKIP LOCKED). The caller has locked the job's row.
-- Notes:  A sweep can be part of a claim's long transaction. Waiting for it with the job's row
--         locked would block the worker's heartbeats, and could deadlock.
create or replace function _end_wait(job_id bigint, name text, signal text, outcome text)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
begin
  perform from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C"
  for no key update skip locked;
  if not found then
    return false;
  end if;
  if outcome = 'signalled' then
    perform from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = signal collate "C"
    for no key update skip locked;
    if not found then
      return false;
    end if;
    update job_step s
    set outcome = 'delivered', ended_at = clock
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = signal collate "C";
  end if;
  update job_step s
  set outcome = outcome, ended_at = clock, signal = coalesce(signal, s.signal)
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  return true;
end
$$;
