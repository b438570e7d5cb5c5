-- _record_crashes: counts the current attempts of these jobs as crashes.
--
-- Locks:  as _sweep_crash_counts. The caller has locked the jobs and has not yet requeued them.
create or replace function _record_crashes(job_ids bigint[])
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
  perform _sweep_crash_counts(1000 + cardinality(job_ids));

  insert into crash_count (job_id, token, crashed_at, attempt, crashes)
  select j.id, j.token, _now(), j.attempt, 1 + coalesce((
    select c.crashes from crash_count c
    where c.job_id = j.id and exists (
      select from job x where x.id = c.job_id and _crash_count_applies(x, c.token, c.attempt)
      offset 0)), 0)
  from job j
  where j.id = any (job_ids)
  -- An import can bring a job back with an earlier token.
  on conflict do nothing;
end
$$;
