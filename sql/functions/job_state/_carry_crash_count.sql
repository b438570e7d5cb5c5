-- _carry_crash_count: passes the count of crashes that applies to a job's lease on to its next
-- token.
--
-- Locks:  none. The caller has locked the job.
-- Notes:  A token that is used up without an attempt, by a claim itself or by an announced stop,
--         must not restart the count.
create or replace function _carry_crash_count(job_id bigint, token bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  insert into crash_count (job_id, token, crashed_at, attempt, crashes)
  select job_id, token, c.crashed_at, c.attempt, c.crashes
  from crash_count c
  where c.job_id = job_id and c.token = token - 1
  on conflict do nothing;
end
$$;
