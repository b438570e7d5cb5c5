-- _sweep_errors: checks up to n error histories, deletes those whose job is no longer stored, and
-- returns whether more may be due.
--
-- Locks:  the first row of each history (SKIP LOCKED), then the other rows that it deletes.
create or replace function _sweep_errors(n integer)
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
  due constant bigint[] := array(
    select e.job_id from job_error e
    where e.sweep_at <= clock
    order by e.sweep_at
    limit n
    for update skip locked);
  gone bigint[];
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  gone := array(
    select x.id from unnest(due) x (id)
    where not exists (select from _stored_job(x.id, clock) offset 0));
  delete from job_error e where e.job_id = any (gone);
  update job_error e
  set sweep_at = (select * from _next_side_row_check(e.job_id, e.failed_at, clock))
  where e.job_id = any (due) and e.number = 1;
  return cardinality(due) = n;
end
$$;
