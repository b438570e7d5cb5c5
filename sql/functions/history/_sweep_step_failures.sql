-- _sweep_step_failures: checks up to n rows of step_failure, deletes those whose job is no longer
-- stored, and returns whether more may be due.
--
-- Locks:  those rows (SKIP LOCKED).
create or replace function _sweep_step_failures(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due constant tid[] := array(
    select f.ctid from step_failure f
    where f.sweep_at <= clock
    order by f.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from step_failure f
  where f.ctid = any (due) and not exists (select from _stored_job(f.job_id, clock) offset 0);
  update step_failure f
  set sweep_at = (select * from _next_side_row_check(f.job_id, null, clock))
  where f.ctid = any (due);
  return cardinality(due) = n;
end
$$;
