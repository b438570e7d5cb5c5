-- _pending_wait: returns the wait that has neither its signal nor reached its deadline, if the job
-- has one. sets_run_time says whether the job is due at the time that this wait chose.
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
  select w.name collate "default", w.signals[1] collate "default", w.deadline,
    _is_due_by_wait(due, w.created_at, w.deadline)
  from _open_waits(job_id) w
  where (w.deadline <= clock) is not true and _first_signal(job_id, w.signals) is null
  order by 4 desc, w.created_at desc, w.name
  limit 1;
end
$$;
