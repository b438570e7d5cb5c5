-- _sweep_stopping_leases: checks the first n rows of stopping_lease and deletes those that no
-- longer apply. It returns whether more may be left.
--
-- Locks:  the rows that it deletes (SKIP LOCKED).
-- Notes:  A row outlasts its lease until the job's next claim, because _retry_findings reads it.
--         It stays while further stops follow in a row, because _is_refunded counts them.
--         Rows behind n that still apply wait until those jobs have run again.
create or replace function _sweep_stopping_leases(n integer)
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
  examined constant tid[] := array(select s.ctid from stopping_lease s order by s.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from stopping_lease s
  where s.ctid = any (array(
    select e.ctid
    from stopping_lease e
    where e.ctid = any (examined)
      and not exists (
        select from job j
        where j.id = e.job_id
          and (j.token = abs(e.token)
            or e.token between j.token - _max_refunded_stops() and j.token
              and _is_stop_announced(j.id, j.token - (j.lease_until is not null)::integer))
        offset 0)
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;
