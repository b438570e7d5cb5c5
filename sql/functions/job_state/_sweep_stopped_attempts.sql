-- _sweep_stopped_attempts: checks the first n rows of stopped_attempt and deletes those whose jobs
-- have ended. It returns whether more may be left.
--
-- Locks:  the rows that it deletes (SKIP LOCKED).
-- Notes:  Rows behind n rows of live jobs wait until those jobs have ended.
create or replace function _sweep_stopped_attempts(n integer)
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
  examined constant tid[] := array(select s.ctid from stopped_attempt s order by s.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from stopped_attempt s
  where s.ctid = any (array(
    select e.ctid
    from stopped_attempt e
    where e.ctid = any (examined) and not exists (select from job j where j.id = e.job_id offset 0)
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;
