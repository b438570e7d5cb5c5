-- _failed_dependency: returns a dead or cancelled job that prevents this job from running, or null.
create or replace function _failed_dependency(job_id bigint, on_dead text)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return (
    select l.on_id
    from link l
    where l.job_id = _failed_dependency.job_id
      and l.outcome <> 'acked'
      and coalesce(on_dead, case when l.child then 'run' else 'cancel' end) <> 'run'
    limit 1);
end
$$;
