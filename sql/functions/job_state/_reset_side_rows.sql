-- _reset_side_rows: deletes the side rows that describe the earlier attempts of jobs. With
-- `options`, it also deletes those that hold their options.
--
-- Locks:  those rows. A locked row of suspect or dead_purge is skipped, because a sweep deletes it.
-- Notes:  The error history and the external ids are kept.
create or replace function _reset_side_rows(ids bigint[], options boolean)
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
  delete from suspect s
  where s.job_id = any (array(
    select x.job_id from suspect x where x.job_id = any (ids) for update skip locked));
  delete from dead_purge p
  where p.ctid = any (array(
    select x.ctid from dead_purge x where x.job_id = any (ids) for update skip locked));
  if options then
    delete from job_retention r where r.job_id = any (ids);
    delete from failure_hook h where h.job_id = any (ids);
    delete from run_limit r where r.job_id = any (ids) and r.token = 0;
  end if;
end
$$;
