-- _retry_unparks: retries up to n unparks of dependents and n of groups, as recorded in
-- passed_over. It returns the number of dependency records processed plus the number of group jobs
-- unparked.
--
-- Locks:  the passed_over rows (SKIP LOCKED); as _unpark_deferred_dependents and
--         _recheck_groups.
-- Notes:  A job that is still locked is recorded again.
create or replace function _retry_unparks(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  keys text[];
  dependency_records constant bigint := _unpark_deferred_dependents(queue_id, n);
begin
  with taken as (
    delete from passed_over p
    where p.ctid = any (array(
      select x.ctid
      from passed_over x
      where x.queue_id = _retry_unparks.queue_id and x.job_id is null
      limit n
      for update skip locked))
    returning p.group_key
  )
  select array_agg(t.group_key) into keys
  from taken t
  where t.group_key is not null;
  return dependency_records
    + case when keys is null then 0 else _recheck_groups(queue_id, keys) end;
end
$$;
