-- _died_of_expiry: returns whether a dead job has expired, or has died with an ancestor that has.
create or replace function _died_of_expiry(job_id bigint)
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
    with recursive lineage (parent_id, reason) as (
      select d.parent_id, d.reason from dead_job d where d.id = job_id
      union
      select d.parent_id, d.reason
      from lineage a, lateral (select * from dead_job x where x.id = a.parent_id offset 0) d
      where a.reason = 'parent died'
    )
    select from lineage a where a.reason = 'expired');
end
$$;
