-- _sweep_steps: checks the steps of up to n jobs, deletes those whose job is no longer stored, and
-- returns whether more may be due.
--
-- Locks:  the rows of job_step (SKIP LOCKED).
-- Notes:  A call deletes at most 20 * n rows, and the rows with sweep_at last.
create or replace function _sweep_steps(n integer)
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
  due tid[];
  ids bigint[];
  gone bigint[];
  more boolean;
begin
  select array_agg(x.ctid), array_agg(x.job_id) into due, ids
  from (
    select s.ctid, s.job_id from job_step s
    where s.sweep_at <= clock
    order by s.sweep_at
    limit n
    for update skip locked
  ) x;
  if due is null then
    return false;
  end if;
  gone := array(
    select distinct x.id from unnest(ids) x (id)
    where not exists (select from _stored_job(x.id, clock) offset 0));
  update job_step s
  set sweep_at = (select * from _next_side_row_check(s.job_id, s.created_at, clock))
  where s.ctid = any (due) and s.job_id <> all (gone);
  more := _delete_steps(gone, 20::bigint * n);
  return more or cardinality(due) = n;
end
$$;
