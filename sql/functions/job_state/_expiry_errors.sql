-- _expiry_errors: returns the errors of jobs whose leases have expired, in id order.
--
-- Notes:  A lease that ended before its deadline was not renewed, which suggests a crash. If its
--         end is unknown, the current time is used.
create or replace function _expiry_errors(job_ids bigint[])
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select coalesce((
      select format(
        'max_run_time of %s s exceeded', trim_scale(extract(epoch from r.max_run_time)))
      from run_limit r
      where r.job_id = j.id
        and r.token = j.token
        and r.deadline <= coalesce(j.lease_end, _now())
    ), _expiry_error())
    from (
      select x.id, x.token, _lease_end(x) as lease_end from job x where x.id = any (job_ids)
      offset 0
    ) j
    order by j.id);
end
$$;
