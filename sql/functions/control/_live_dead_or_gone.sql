-- _live_dead_or_gone: returns the outcome for a job that was not found in history.
--
-- Raises: as _job_state.
create or replace function _live_dead_or_gone(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return case
    when _job_state(job_id) <> 'gone' then 'live'
    when exists (select from dead_job d where d.id = job_id) then 'dead'
    else 'gone'
  end;
end
$$;
