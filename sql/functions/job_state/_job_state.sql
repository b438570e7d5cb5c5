-- _job_state: returns running, waiting, suspended, scheduled, ready or gone for a job.
--
-- Raises: 22023 if job_id is null.
-- Notes:  Control functions return this when they cannot change a job. Unlike the jobs view, it
--         treats an expired lease as running, because only a sweep may recover the job.
create or replace function _job_state(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  state text;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select case
    when j.lease_until is not null then 'running'
    when _is_parked(j.turn) then 'waiting'
    when j.run_at = 'infinity' then 'suspended'
    when j.run_at > _now() then 'scheduled'
    else 'ready' end
  into state
  from job j where j.id = _job_state.job_id;
  return coalesce(state, 'gone');
end
$$;
