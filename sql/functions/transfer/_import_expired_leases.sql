-- _import_expired_leases: gives the imported expired leases the time at which they ended.
--
-- Locks:  none. The import has inserted the rows that it changes.
-- Notes:  The export has that time in the job's last error record. This function deletes the entry,
--         because the sweep that recovers the lease adds it. Without such a record, the lease ends
--         at the import. The export does not have the start of the attempt.
create or replace function _import_expired_leases()
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lease record;
begin
  perform _record_start(j.id, j.token, null)
  from import_line l
  cross join lateral (
    select x.id, x.token from job x
    where x.id = _imported_id(l.id) and x.lease_until is not null offset 0
  ) j
  where l.type = 'job' and l.fields ->> 'lease_until' is not null;
  for lease in
    select e.job_id, e.number, e.failed_at
    from import_line l
    cross join lateral (
      select * from job_error r where r.job_id = _imported_id(l.id) order by r.number desc limit 1
    ) e
    where l.type = 'job'
      and l.fields ->> 'lease_until' = '-infinity'
      and e.attempt = (l.fields ->> 'attempt')::integer
      and e.error = _expiry_error()
  loop
    delete from job_error e where e.job_id = lease.job_id and e.number = lease.number;
    update job j set lease_until = least(j.lease_until, lease.failed_at) where j.id = lease.job_id;
  end loop;
end
$$;
