-- _end_of_waits: returns when the first of these open waits can end, or null if only a future
-- signal can end one.
--
-- Locks:  the rows of the waits that can end now, and of their signals (SKIP LOCKED). The caller
--         has locked the job's row.
-- Notes:  _end_wait cannot end a wait whose rows a sweep has locked. Such a wait counts as ending
--         in a second, so that the job does not run again and again until the sweep commits.
create or replace function _end_of_waits(job_id bigint, names text[])
returns timestamptz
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
  wait record;
  due timestamptz;
begin
  for wait in
    select w.name, w.deadline, _first_signal(job_id, w.signals) as signal
    from _open_waits(job_id) w
    where w.name = any (names collate "C")
  loop
    if wait.signal is null and (wait.deadline <= clock) is not true then
      due := least(due, wait.deadline);
      continue;
    end if;
    perform from job_step s
    where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = wait.name collate "C"
    for no key update skip locked;
    if found and wait.signal is not null then
      perform from job_step s
      where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = wait.signal collate "C"
      for no key update skip locked;
    end if;
    if found then
      return clock;
    end if;
    due := least(due, clock + interval '1 second');
  end loop;
  return due;
end
$$;
