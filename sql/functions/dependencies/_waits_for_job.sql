-- _waits_for_job: returns whether a job is other_id, or cannot end before that job has ended.
create or replace function _waits_for_job(job_id bigint, other_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    with recursive awaited (id) as (
      select _waits_for_job.job_id
      union
      select l.on_id
      from awaited a, lateral (
        select x.on_id from link x where x.job_id = a.id and x.outcome is null offset 0) l
    )
    select from awaited a where a.id = other_id);
end
$$;
