-- _record_reported_failures: records that the current attempt of each job ended without a crash,
-- although its last_error is that of an expired lease.
--
-- Locks:  the jobs' rows of suspect. The caller has locked the jobs.
-- Notes:  A handler can fail with that text, and a failure without a text keeps the previous one.
--         The row applies to an attempt that has ended, so it restricts no claim.
create or replace function _record_reported_failures(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into suspect (job_id, attempt, max_held, since)
  select j.id, j.attempt, _max_integer(), _now() from job j where j.id = any (job_ids)
  on conflict (job_id) do update
  set attempt = excluded.attempt, max_held = excluded.max_held, holder = null;
end
$$;
