-- _sweep_job_retentions: checks up to n rows of job_retention, deletes those whose job can no
-- longer be or become dead, and returns whether more may be due.
--
-- Locks:  the rows of job_retention (SKIP LOCKED).
create or replace function _sweep_job_retentions(n integer)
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
    select r.ctid from job_retention r
    where r.sweep_at <= clock
    order by r.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from job_retention r
  where r.ctid = any (due)
    and not exists (select from _stored_job(r.job_id, clock) j where j.state <> 'acked' offset 0);
  update job_retention r set sweep_at = clock + interval '6 hours' where r.ctid = any (due);
  return cardinality(due) = n;
end
$$;
