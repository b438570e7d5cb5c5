-- _sweep_retry_states: checks up to n rows of retry_state, deletes those whose job is no longer
-- stored, and returns whether more may be due.
--
-- Locks:  those rows (SKIP LOCKED).
create or replace function _sweep_retry_states(n integer)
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
    select s.ctid from retry_state s
    where s.sweep_at <= clock
    order by s.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from retry_state s
  where s.ctid = any (due) and not exists (select from _stored_job(s.job_id, clock) offset 0);
  update retry_state s
  set sweep_at = (select * from _next_side_row_check(s.job_id, null, clock))
  where s.ctid = any (due);
  return cardinality(due) = n;
end
$$;
