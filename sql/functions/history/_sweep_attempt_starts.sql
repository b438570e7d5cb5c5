-- _sweep_attempt_starts: checks up to n rows of attempt_start, deletes those that are not the last
-- attempt of a stored job, and returns whether more may be due.
--
-- Locks:  the rows of attempt_start (SKIP LOCKED).
create or replace function _sweep_attempt_starts(n integer)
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
    select s.ctid from attempt_start s
    where s.sweep_at <= clock
    order by s.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from attempt_start s
  where s.ctid = any (due)
    and not exists (select from _stored_job(s.job_id, clock) j where j.token = s.token offset 0);
  update attempt_start s
  set sweep_at = (select * from _next_side_row_check(s.job_id, null, clock))
  where s.ctid = any (due);
  return cardinality(due) = n;
end
$$;
