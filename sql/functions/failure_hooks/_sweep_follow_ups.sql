-- _sweep_follow_ups: checks up to n rows of follow_up, deletes those of which neither the job nor
-- its dead letter is stored, and returns whether more may be due.
--
-- Locks:  the rows of follow_up (SKIP LOCKED).
create or replace function _sweep_follow_ups(n integer)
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
    select f.ctid from follow_up f
    where f.sweep_at <= clock
    order by f.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from follow_up f
  where f.ctid = any (due)
    and not exists (select from _stored_job(f.job_id, clock) offset 0)
    and not exists (select from _stored_job(f.letter_id, clock) offset 0);
  update follow_up f set sweep_at = clock + interval '24 hours' where f.ctid = any (due);
  return cardinality(due) = n;
end
$$;
