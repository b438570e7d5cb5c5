-- _delete_side_rows: deletes the side rows of jobs that are no longer stored in any table.
--
-- Locks:  those rows (SKIP LOCKED), and of an error history only the first row.
-- Notes:  _sweep_side_rows later deletes the rows that this skips. It also deletes external ids,
--         which precede jobs in the lock order and are free once their job is gone.
create or replace function _delete_side_rows(ids bigint[])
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
  perform _delete_links(ids);
  perform _reset_side_rows(ids, options => false);
  delete from job_error e
  where e.job_id = any (array(
    select x.job_id from job_error x
    where x.job_id = any (ids) and x.number = 1
    for update skip locked));
  delete from run_limit r
  where r.ctid = any (array(
    select x.ctid from run_limit x where x.job_id = any (ids) for update skip locked));
  delete from job_retention r
  where r.ctid = any (array(
    select x.ctid from job_retention x where x.job_id = any (ids) for update skip locked));
  delete from failure_hook h
  where h.ctid = any (array(
    select x.ctid from failure_hook x where x.job_id = any (ids) for update skip locked));
  delete from attempt_start s
  where s.ctid = any (array(
    select x.ctid from attempt_start x where x.job_id = any (ids) for update skip locked));
  perform _delete_steps(ids, null);
  delete from step_failure f
  where f.ctid = any (array(
    select x.ctid from step_failure x where x.job_id = any (ids) for update skip locked));
  delete from retry_state s
  where s.ctid = any (array(
    select x.ctid from retry_state x where x.job_id = any (ids) for update skip locked));
end
$$;
