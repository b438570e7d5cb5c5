-- _sweep_suspects: checks the first n rows of suspect and deletes those of ended jobs. It returns
-- whether more may be left.
--
-- Locks:  the rows that it deletes (SKIP LOCKED).
-- Notes:  Rows behind those of n live jobs wait until these jobs have ended.
create or replace function _sweep_suspects(n integer)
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
  examined constant bigint[] := array(select s.job_id from suspect s order by s.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from suspect s
  where s.job_id = any (array(
    select e.job_id
    from suspect e
    where e.job_id = any (examined)
      and not exists (select from job j where j.id = e.job_id offset 0)
    order by e.job_id
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;
