-- _recover_leases: ends expired leases whose jobs will run again, and counts their crashes.
--
-- Locks:  as _record_suspects, _record_crashes, _record_stopped_attempts and _end_leases. The
--         caller has locked the jobs.
-- Notes:  `failed` has the ids of the expired leases that use their attempts, and `errors` their
--         errors. `refunded` has the others. Both must ascend. `failed` also has the jobs that have
--         died or were cancelled, which `retryable` omits.
create or replace function _recover_leases(
  retryable bigint[],
  failed bigint[],
  errors text[],
  refunded bigint[]
)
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
  -- Any other error than _expiry_error means that the attempt reached max_run_time.
  overdue constant bigint[] := array(
    select u.id from unnest(failed, errors) u (id, error) where u.error <> _expiry_error());
  unrenewed constant bigint[] := array(
    select unnest(retryable) except select unnest(overdue || refunded));
  -- A lease that was not renewed suggests that the job crashed its worker, unless the worker had
  -- begun to stop, or has reported an outage.
  stopped constant bigint[] := array(
    select j.id from job j where j.id = any (unrenewed) and _is_stop_announced(j.id, j.token));
  crashed constant bigint[] := array(select unnest(unrenewed) except select unnest(stopped));
begin
  perform _record_suspects(crashed);
  perform _record_crashes(crashed);
  perform _record_stopped_attempts(stopped);
  perform _carry_crash_count(j.id, j.token) from job j where j.id = any (refunded);
  perform _end_leases(
    array_agg(u.id order by u.id),
    -- An overdue job gets its backoff, as after any failure. The others are due at once.
    array_agg(case when u.id <> all (overdue) then interval '0' end order by u.id),
    array_agg(case when _is_in_sorted(u.id, failed) then errors[width_bucket(u.id, failed)] end
      order by u.id),
    refunded, expired => true)
  from unnest(retryable) u (id);
end
$$;
