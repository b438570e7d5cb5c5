-- _has_outlasted_children: returns whether a job has children, and all of them have ended.
--
-- Notes:  A parent that a wait woke early has children = 0. A release or retry evaluates it again
--         once this is true, so that its handler learns of the children.
create or replace function _has_outlasted_children(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return exists (select from link l where l.job_id = job_id and l.child offset 0)
    and not exists (select from link l where l.job_id = job_id and l.outcome is null offset 0);
end
$$;
