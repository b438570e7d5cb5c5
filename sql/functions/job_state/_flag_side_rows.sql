-- _flag_side_rows: makes _has_side_rows true for jobs.
--
-- Locks:  the jobs' rows.
-- Notes:  Null and 0 both mean that a job was never redriven, so the count is unchanged.
create or replace function _flag_side_rows(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  update job j set redrives = 0 where j.id = any (job_ids) and not _has_side_rows(j);
end
$$;
