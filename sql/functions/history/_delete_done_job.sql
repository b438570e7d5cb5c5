-- _delete_done_job: deletes a job's history row, even an expired one. Returns whether it existed.
--
-- Locks:  the row.
create or replace function _delete_done_job(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  delete from done_job d where d.id = job_id;
  return found;
end
$$;
