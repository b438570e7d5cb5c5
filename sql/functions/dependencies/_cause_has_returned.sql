-- _cause_has_returned: returns whether a child or dependency of a job that on_dead has cancelled
-- was redriven or restored since.
--
-- Notes:  All of them had ended at the cancellation. One that has returned is therefore live, or
--         has already been acked, which shows only once no failed one is left.
create or replace function _cause_has_returned(job_id bigint)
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
  return exists (
      select from link l, lateral (select from job j where j.id = l.on_id offset 0) p
      where l.job_id = job_id and l.outcome is null)
    or exists (select from link l where l.job_id = job_id)
      and not exists (select from link l where l.job_id = job_id and l.outcome <> 'acked');
end
$$;
