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
        and r.deadline <= coalesce(_lease_end(j), _now())
    ), _expiry_error())
    from job j
    where j.id = any (job_ids)
    order by j.id);
end
$$;
