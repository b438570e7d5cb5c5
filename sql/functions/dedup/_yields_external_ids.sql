-- _yields_external_ids: returns whether a producer may take the external ids of a stored job.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  History keeps a job that on_dead has cancelled for longer than its keep_done. That time
--         only serves restore_job, and must not make a producer drop new work.
create or replace function _yields_external_ids(job_id bigint)
returns boolean
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if exists (select from job j where j.id = job_id) then
    return false;
  end if;
  return exists (
    select from done_job d
    where d.id = job_id and d.restore_data ? 'cause'
      and d.done_at + coalesce((d.restore_data ->> 'keep_done')::interval, '0') <= _now());
end
$$;
