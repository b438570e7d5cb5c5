-- _has_unmet_deps: returns whether an unfinished or failed job prevents this job from running.
--
-- Notes:  Stable, so it uses the snapshot of the calling statement.
create or replace function _has_unmet_deps(job_id bigint, on_dead text)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
#variable_conflict use_column
begin
  return exists (
      select
      from link l
      cross join lateral (select from job x where x.id = l.on_id offset 0) j
      where l.job_id = _has_unmet_deps.job_id and l.outcome is null)
    or _failed_dependency(_has_unmet_deps.job_id, on_dead) is not null;
end
$$;
