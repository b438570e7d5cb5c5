-- _sweep_failure_hooks: checks up to n rows of failure_hook, deletes those whose job can no longer
-- die, and returns whether more may be due.
--
-- Locks:  the rows of failure_hook (SKIP LOCKED).
create or replace function _sweep_failure_hooks(n integer)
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
    select h.ctid from failure_hook h
    where h.sweep_at <= clock
    order by h.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from failure_hook h
  where h.ctid = any (due)
    and not exists (select from _stored_job(h.job_id, clock) j where j.state <> 'acked' offset 0);
  update failure_hook h set sweep_at = clock + interval '6 hours' where h.ctid = any (due);
  return cardinality(due) = n;
end
$$;
