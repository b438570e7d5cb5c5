-- _jobs_with_external_id: returns the jobs of all queues that an external id names or has named.
create or replace function _jobs_with_external_id(external_id text)
returns bigint[]
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return array(
    select distinct u.id
    from job_external_id x, unnest(array[x.job_id, _successor(x.job_id)]) u (id)
    where x.external_id = external_id collate "C" and u.id is not null);
end
$$;
