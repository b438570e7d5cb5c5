-- _sweep_crash_counts: checks the first n rows of crash_count and deletes those that no longer
-- apply. It returns whether more may be left.
--
-- Locks:  the rows that it deletes (SKIP LOCKED).
-- Notes:  Rows behind n that still apply wait until those jobs have run again.
create or replace function _sweep_crash_counts(n integer)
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
  examined constant tid[] := array(select c.ctid from crash_count c order by c.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from crash_count c
  where c.ctid = any (array(
    select e.ctid
    from crash_count e
    where e.ctid = any (examined) and not exists (
      select from job j
      where j.id = e.job_id and _crash_count_applies(j, e.token, e.attempt)
      offset 0)
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;
