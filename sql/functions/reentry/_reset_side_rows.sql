-- _reset_side_rows: deletes the side rows that describe a job's earlier attempts. With `options`,
-- it also deletes those that hold the job's options.
--
-- Locks:  those rows. A locked row of suspect is skipped, because its holder is deleting it.
-- Raises: nothing.
-- Notes:  The error history and the external ids are kept.
create or replace function _reset_side_rows(stored job, options boolean)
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
  if stored.token > 0 then
    delete from suspect s
    where s.job_id = (
      select x.job_id from suspect x where x.job_id = stored.id for update skip locked);
  end if;
  if options and _has_side_rows(stored) then
    delete from run_limit r where r.job_id = stored.id and r.token = 0;
  end if;
end
$$;
